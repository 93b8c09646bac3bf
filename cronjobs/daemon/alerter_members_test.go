package daemon

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// memberDown is an observation that the job health has not made yet.
func memberDown(isPlanned bool) func(*status.Cluster) {
	return func(c *status.Cluster) {
		if c.Job(jobname.Health) == nil {
			c.Jobs = append(c.Jobs, status.Job{Name: jobname.Health})
		}
		c.Findings = []status.Finding{
			{Severity: "warning", Code: "member-down", Member: "m3", Text: "m3 does not answer",
				Remedy: advice.Prose("replace it"), Planned: isPlanned},
		}
	}
}

func TestADeadMemberIsReportedBeforeTheNextSlot(t *testing.T) {
	s, cp1, _, _ := newSite(t)
	s.change = memberDown(false)
	s.run(30 * time.Second) // as long as a restart by hand
	s.change = healthy
	s.run(time.Minute)

	s.change, s.active, cp1.isDead = memberDown(false), "cp2", true
	s.pass(50 * time.Second)
	if len(s.events) != 1 {
		t.Fatalf("got %d events of the next active daemon, want 1: %+v", len(s.events), s.events)
	}
	expect.Equal(t, "instance", s.events[0].Instance, "cp2")
	expect.Equal(t, "hint", s.events[0].Hint.Text, "replace it")
}

func TestDownMemberIsReportedWhenPlannedWorkEnds(t *testing.T) {
	s, _, _, _ := newSite(t)
	s.change = memberDown(true)
	s.run(time.Hour)
	s.change = memberDown(false)
	s.run(50*time.Second, "cp1 failure health")

	s.change = func(c *status.Cluster) { // the next command excuses it again, but has not mended it yet
		memberDown(true)(c)
		c.Job(jobname.Health).Last = &status.Record{Passed: true, Started: s.now, Finished: s.now}
	}
	s.run(time.Hour)
	s.change = healthy
	s.run(time.Minute, "cp1 recovery health")
}

func TestRemovedHostReportsItsRemovalOnce(t *testing.T) {
	s, _, _, cp3 := newSite(t)
	cp3.local = func(c *status.Cluster) {
		c.Findings = []status.Finding{{Severity: "warning", Code: "host-left", Text: "cp3 has left", Remedy: advice.Prose("clean it up")}}
		c.Stores = slices.Clone(c.Stores)
		for i := range c.Stores {
			c.Stores[i].Err = "the credentials were revoked"
		}
	}
	s.run(time.Hour, "cp3 notice member")
	cp3.restart()
	s.run(25 * time.Hour)
}

// healthFails is a run of the job health that has failed for the first of some findings, each given as CODE or CODE:MEMBER.
func healthFails(s *site, findings ...string) func(*status.Cluster) {
	run := &status.Record{Error: findings[0], Started: s.now, Finished: s.now}
	return func(c *status.Cluster) {
		memberDown(false)(c)
		c.Job(jobname.Health).Last, c.Findings = run, nil
		for _, f := range findings {
			code, member, _ := strings.Cut(f, ":")
			remedy := advice.Prose("mend " + f)
			c.Findings = append(c.Findings, status.Finding{Severity: "warning", Code: code, Member: member, Remedy: remedy})
		}
	}
}

func TestAnOpenAlertHidesNoDeadMember(t *testing.T) {
	s, _, _, _ := newSite(t)
	findings := []string{"settings-differ"}
	s.change = healthFails(s, findings...)
	s.run(time.Hour, "cp1 failure health")
	for _, dead := range []string{"member-down:m3", "member-down:m2"} {
		findings = append(findings, dead)
		s.change, s.events = healthFails(s, findings...), nil
		s.pass(50 * time.Second)
		if len(s.events) != 1 || s.events[0].Hint.Text != "mend "+dead {
			t.Errorf("after %s, the daemons have sent %+v", dead, s.events)
		}
		s.events = nil
		s.run(time.Hour)
	}
	s.change = func(c *status.Cluster) { memberDown(false)(c); c.Findings = nil }
	s.run(time.Minute, "cp1 recovery health")
}

func TestAnAlertStopsNamingAMemberThatIsBack(t *testing.T) {
	s, _, _, _ := newSite(t)
	s.change = healthFails(s, "settings-differ")
	s.run(time.Hour, "cp1 failure health")
	for range 2 {
		isDown := healthFails(s, "member-down:m3", "settings-differ")
		s.change = isDown
		s.run(2*time.Minute, "cp1 failure health")

		// The last run of the job still says that m3 is down.
		s.change = func(c *status.Cluster) { isDown(c); c.Findings = c.Findings[1:] }
		s.run(4 * time.Minute)

		s.change = healthFails(s, "settings-differ")
		s.pass(time.Hour)
		if len(s.events) != 1 || s.events[0].Error != "settings-differ" {
			t.Errorf("after the next run, the daemons have sent %+v", s.events)
		}
		s.events = nil
	}
}

func TestPlannedWorkDoesNotResolveAZoneAlert(t *testing.T) {
	s, _, _, _ := newSite(t)
	s.change = healthFails(s, "zone-quorum")
	s.run(time.Hour, "cp1 failure health")
	s.change = func(c *status.Cluster) {
		healthFails(s, "zone-quorum")(c)
		c.Findings[0].Planned, c.Job(jobname.Health).Last.Passed = true, true
	}
	s.run(time.Hour)
}

func TestAMajorityWithoutALeaderIsFirstAdvisedToWait(t *testing.T) {
	s, _, _, _ := newSite(t)
	s.change = func(c *status.Cluster) {
		c.Quorum = false
		c.Findings = []status.Finding{
			{Severity: "critical", Code: "quorum-no-leader", Text: "no leader yet", Remedy: advice.Prose("check the network, and wait")},
			{Severity: "critical", Code: "quorum-lost", Text: "quorum is lost", Remedy: advice.Prose("restore")},
		}
	}
	s.pass(time.Minute)
	if len(s.events) != 1 || !strings.HasPrefix(s.events[0].Hint.Text, "check the network, and wait\nif that lasts: ") {
		t.Errorf("the daemons have sent %+v", s.events)
	}
}
