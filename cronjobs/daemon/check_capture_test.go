package daemon

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/status/jobname"
)

func TestCheckOfCapture(t *testing.T) {
	const works = "match the active daemon saves every etcd change in s3; --once and CronJobs do not capture changes\n"
	for want, change := range map[string]func(*config.Cluster){
		works: func(*config.Cluster) {},
		"":    func(c *config.Cluster) { c.Capture, c.Keep.Moments = nil, 0 },
		works + "not-comparable warning: the prune job has no schedule":   func(c *config.Cluster) { c.Jobs = nil },
		"not-comparable warning: keep.moments is set, but capture is off": func(c *config.Cluster) { c.Capture = nil },
	} {
		c := config.Cluster{Capture: []string{"s3"}, Jobs: []config.Job{{Name: jobname.Prune}},
			Stores: []config.Store{{Name: "s3", URL: "s3://backups/b?lock-mode=COMPLIANCE&lock-for=30d"}}}
		c.Keep.Moments = time.Hour
		change(&c)
		var checked Checked
		checked.checkCapture(c)
		var got strings.Builder
		for _, check := range checked.Checks {
			got.WriteString(string(check.Verdict) + " " + check.Detail + "\n")
		}
		if !strings.HasPrefix(got.String(), want) ||
			len(checked.Checks) != len(strings.FieldsFunc(want, func(r rune) bool { return r == '\n' })) {
			t.Errorf("checks are %q, want %q", &got, want)
		}
	}
}
