package daemon

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobname"
)

func TestCheckOfCapture(t *testing.T) {
	const works = "match the active daemon saves every etcd change in s3; --once and CronJobs do not capture changes\n"
	for want, change := range map[string]func(*config.Cluster){
		works: func(*config.Cluster) {},
		"":    func(c *config.Cluster) { c.Capture, c.Keep.Moments = nil, 0 },
		works + "not-comparable warning: the prune job has no schedule":   func(c *config.Cluster) { c.Jobs = nil },
		works + "not-comparable warning: keep.moments is not set":         func(c *config.Cluster) { c.Keep.Moments = 0 },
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
		if !strings.HasPrefix(got.String(), want) || len(checked.Checks) != len(strings.FieldsFunc(want, func(r rune) bool { return r == '\n' })) {
			t.Errorf("checks are %q, want %q", &got, want)
		}
	}
}

// A small store beside one that keeps the moments is intended.
func TestPointInTimeRetentionInOneStoreIsEnough(t *testing.T) {
	c := config.Cluster{
		Stores:  []config.Store{{Name: "local"}, {Name: "s3"}},
		Capture: []string{"local", "s3"},
		Jobs:    []config.Job{{Name: jobname.Prune}},
	}
	c.Keep.Moments = time.Hour

	for i, wantsWarning := range []bool{false, true} {
		c.Stores[i].Keep.Last = 3

		var checked Checked
		checked.checkCapture(c)
		if warns := len(checked.Checks) > 1; warns != wantsWarning {
			t.Errorf("with the moments in %d stores, the checks are %+v", 1-i, checked.Checks)
		}
	}
}
