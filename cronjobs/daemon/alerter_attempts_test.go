package daemon

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// failing returns a change in which every attempt fails from now on.
func (s *site) failing(f status.Failure) func(*status.Cluster) {
	f.First, f.Err = s.now, "access denied"

	return func(c *status.Cluster) {
		f.Last = s.now
		c.Failures = []status.Failure{f}
		if f.Store != "" {
			c.Captures = []status.Capture{{Store: f.Store, Complete: f.First}}
		}
	}
}

// finishing returns a change in which the run of a job has just ended.
func (s *site) finishing(job jobname.Name, passed bool) func(*status.Cluster) {
	end := s.now
	return func(c *status.Cluster) {
		c.Job(job).Last = &status.Record{Slot: end, Started: end, Finished: end, Passed: passed}
	}
}

func TestAMinuteOfFailedAttemptsIsOneAlert(t *testing.T) {
	for _, job := range []jobname.Name{jobname.Snapshot, jobname.Verify, jobname.Rehearse, jobname.Prune, jobname.Defrag} {
		s, cp1, _, _ := newSite(t)
		s.change = s.failing(status.Failure{Job: job})
		s.run(status.AlertAfter)
		s.run(judgePeriod, "cp1 failure "+string(job))
		expect.Contains(t, s.events[0].Text, "access denied")
		s.run(time.Minute)

		cp1.restart()
		s.change = healthy // the first attempt after the restart is still running
		s.run(time.Minute)
		s.change = s.failing(status.Failure{Job: job})
		s.run(5 * time.Minute)
		s.change = s.finishing(job, false)
		s.run(5 * time.Minute)

		s.change = s.finishing(job, true)
		s.run(time.Minute, "cp1 recovery "+string(job))
	}
}

func TestAMinuteOfFailedCapturesIsOneAlert(t *testing.T) {
	s, cp1, _, _ := newSite(t)
	s.change = s.failing(status.Failure{Store: "s3"})
	s.run(status.AlertAfter)
	s.run(judgePeriod, "cp1 failure capture")
	s.run(time.Minute)

	cp1.restart()
	s.change = s.failing(status.Failure{Store: "s3"})
	s.run(10 * time.Minute)

	s.change = func(c *status.Cluster) { c.Captures = []status.Capture{{Store: "s3", Complete: s.now}} }
	s.run(judgePeriod, "cp1 recovery capture")
}

func TestAttemptsThatFailDuringPlannedWorkAreQuiet(t *testing.T) {
	for want, f := range map[string]status.Failure{"cp1 failure snapshot": {Job: jobname.Snapshot}, "cp1 failure capture": {Store: "s3"}} {
		s, cp1, _, _ := newSite(t)
		s.change = s.failing(f)
		cp1.local = func(c *status.Cluster) { c.HasPlannedWork = true }
		s.run(3 * time.Minute)

		cp1.local = healthy
		s.run(status.AlertAfter - judgePeriod)
		s.run(judgePeriod, want)
	}
}

func TestACaptureIntoAnUnreadableStoreAlertsBeforeTheDanger(t *testing.T) {
	s, cp1, _, _ := newSite(t)
	lastRead := s.now
	s.change = s.failing(status.Failure{Store: "s3"})
	cp1.local = func(c *status.Cluster) {
		for i := range c.Stores {
			c.Stores[i].Err, c.Stores[i].Read = "access denied", lastRead
		}
	}

	s.run(90*time.Second, "cp1 failure capture")
	s.run(20*time.Minute, "cp1 failure danger")
}
