package daemon

import (
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/finding"
)

func TestAlertsNameTheirSubject(t *testing.T) {
	isBack := func(c *status.Cluster) { memberDown(false)(c); c.Findings = nil }

	for name, test := range map[string]struct {
		begins, ends      func(*status.Cluster)
		failure, recovery string
	}{
		"a reboot": {memberDown(false), isBack, "prod: etcd member m3 is down (seen on cp1)", "prod: etcd member m3 is back"},
		"a killed removal": {
			func(c *status.Cluster) {
				memberDown(false)(c)
				c.Findings = append(c.Findings, status.Finding{
					Severity: "warning", Code: finding.ChangeUnfinished, Involves: "m3", Text: "a change has not finished",
				})
			},
			func(c *status.Cluster) { isBack(c); c.Members = c.Members[:2] },
			"prod: etcd member m3 does not answer: a change has not finished (seen on cp1)", "prod: m3 is no longer a member of etcd",
		},
		"a store": {
			func(c *status.Cluster) {
				c.Stores = slices.Clone(c.Stores)
				c.Stores[0].Err, c.Stores[0].Read = "denied", time.Time{}
			},
			healthy,
			"prod is in danger: the store s3 cannot be read (seen on cp1)",
			"prod is no longer in danger (was: the store s3 cannot be read: denied)",
		},
	} {
		s, _, _, _ := newSite(t)
		s.change = test.begins
		s.pass(10 * time.Minute)
		events := slices.Clone(s.events)

		s.change = test.ends
		s.pass(5 * time.Minute)
		events = append(events, s.events...)

		if len(events) != 2 || events[0].Text != test.failure || events[1].Text != test.recovery {
			t.Errorf("%s: the daemons have sent %+v", name, events)
		}
	}
}
