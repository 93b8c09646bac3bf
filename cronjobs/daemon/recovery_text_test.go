package daemon

import (
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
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
			"prod: daemon cp1 no longer sees this problem: the store s3 cannot be read: denied",
		},
		"a capture": {
			func(c *status.Cluster) {
				c.Captures = []status.Capture{{Store: "s3", Complete: statustest.Now, Err: "permission denied\ndetails"}}
			},
			func(c *status.Cluster) { c.Captures = []status.Capture{{Store: "s3", Complete: c.Observed}} },
			"prod: daemon cp1 has captured no changes to store s3 for 5 minutes: permission denied",
			"prod: changes are captured again in store s3",
		},
	} {
		s, _, _, _ := newSite(t)
		s.change = test.begins
		s.pass(10 * time.Minute)
		events := slices.Clone(s.events)

		s.change = test.ends
		s.pass(5 * time.Minute)
		events = append(events, s.events...)

		var texts []string
		for _, e := range events {
			texts = append(texts, e.Text)
		}
		expect.Equal(t, name+": events", texts, []string{test.failure, test.recovery})
	}
}

func TestAlertsNameTheHostThatLostItsData(t *testing.T) {
	s, cp1, _, _ := newSite(t)

	cp1.local = func(c *status.Cluster) { c.Err, c.IsDown, c.EmptyDataDir = "connection refused", true, "/var/lib/etcd" }
	s.run(time.Minute, "cp1 failure danger")
	const want = "prod is in danger: etcd does not answer, and its data is gone from /var/lib/etcd on cp1 (seen on cp1)"
	if got := s.events[0].Text; got != want {
		t.Error(got)
	}

	cp1.local = healthy
	s.run(time.Minute, "cp1 recovery danger")
	if got := s.events[0].Text; got != "prod: etcd on cp1 answers again" {
		t.Error(got)
	}
}
