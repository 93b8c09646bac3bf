package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/internal/timer"
)

// onceWithoutOverlap implements [Options.NoOverlap]. It holds the job's lock in etcd while the job runs.
//
// The job also runs if the lock cannot be taken, as without quorum or during an alarm. A backup too many is better than none.
func (s *Service) onceWithoutOverlap(ctx context.Context, c config.Cluster) Outcome {
	registry := s.registry(c)
	defer registry.Close()

	lock, err := s.awaitJobLock(ctx, c, registry)
	if taken, ok := errors.AsType[*election.TakenError](err); ok && ctx.Err() == nil {
		summary := fmt.Sprintf("the %s job is still running on %s, and its next run is due", s.Single.Job, taken.Who)
		return Outcome{Cluster: c.Name, Summary: summary, IsSkipped: true}
	}

	if err != nil {
		s.log.Debug("cannot tell whether the job is already running", "cluster", c.Name, "job", s.Single.Job, "error", err)
		return s.once(ctx, c)
	}

	outcome := s.once(ctx, c)

	releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.Election.Retry)
	defer cancel()
	_ = lock.Release(releasing) // after an error, the lock expires with its lease
	return outcome
}

// awaitJobLock takes the lock of the job. It returns a [*election.TakenError] if another run holds the lock until the job's
// next scheduled time. That run's own deadline also limits the wait.
func (s *Service) awaitJobLock(ctx context.Context, c config.Cluster, registry *jobs.Registry) (election.Lock, error) {
	job := s.Single.Job
	i := slices.IndexFunc(c.Jobs, func(j config.Job) bool { return j.Name == job }) // a single run selects only clusters with the job
	next := c.Jobs[i].Schedule.Next(s.Jobs.Now())

	var seen time.Time // when another run last held the lock
	for {
		lock, err := registry.LockJob(ctx, job)
		now := s.Jobs.Now()

		taken, isTaken := errors.AsType[*election.TakenError](err)
		if isTaken && seen.IsZero() {
			s.log.Warn("waiting for an earlier run of the job to end", "cluster", c.Name, "job", job, "instance", taken.Who,
				"until", next.UTC().Format(time.RFC3339))
		}
		if isTaken {
			seen = now
		}

		// The load of the other run can make a request fail, so that run counts until its lease would have ended.
		mayBeTaken := err != nil && now.Sub(seen) < s.Election.Lease
		if !mayBeTaken || isTaken && !now.Before(next) {
			return lock, err
		}

		if err := timer.Sleep(ctx, s.Election.Retry); err != nil {
			return nil, err
		}
	}
}
