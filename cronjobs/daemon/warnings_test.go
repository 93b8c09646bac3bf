package daemon

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status"
)

func withOtherWriter(c *status.Cluster) {
	backups := c.Stores[0].Backups
	backups[len(backups)-2].Mismatch = status.Unencrypted
}

func TestALastingWarningAlertsOnce(t *testing.T) {
	for subject, test := range map[string]struct {
		change func(*status.Cluster)
		quiet  time.Duration
		line   string
	}{
		"encryption": {withOtherWriter, time.Minute, "etcdha snapshot delete"},
		"disk":       {in("one disk"), 10 * time.Minute, "etcdha init --add-store URL"},
		"guard":      {in("unguarded"), 10 * time.Minute, "etcdha member guard"},
	} {
		t.Run(subject, func(t *testing.T) {
			s, cp1, _, _ := newSite(t)
			s.change = test.change
			s.run(test.quiet)
			s.run(10*time.Minute, "cp1 failure "+subject)
			expect.Contains(t, s.events[0].Hint, test.line)

			// The warning is out of sight while the daemon that reports it restarts.
			s.change = healthy
			s.run(time.Minute)
			s.change = test.change
			cp1.restart()
			s.run(time.Hour)

			s.change = healthy
			s.run(2*time.Minute, "cp1 recovery "+subject)
		})
	}
}

func TestALastingWarningGetsNoReminder(t *testing.T) {
	rounds.FullOnly(t)
	s, _, _, _ := newSite(t)
	s.change = in("one disk")
	s.run(25*time.Hour, "cp1 failure disk")
}

func TestAWarningDoesNotEndBecauseAStoreFails(t *testing.T) {
	s, _, _, _ := newSite(t)
	s.change = in("one disk")
	s.run(time.Hour, "cp1 failure disk")
	s.change = in("one store down")
	s.run(4 * time.Minute)
}

func TestPlannedWorkRaisesNoWarning(t *testing.T) {
	s, _, _, _ := newSite(t)
	s.change = func(c *status.Cluster) {
		in("unguarded")(c)
		c.HasPlannedWork = true
	}
	s.run(time.Hour)

	s.change = in("new keys")
	s.run(time.Hour)
}
