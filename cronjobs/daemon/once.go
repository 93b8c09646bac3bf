package daemon

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cronjobs/config"
)

// Outcome is the result of a job for one cluster.
type Outcome struct {
	Cluster string
	Summary string
	Took    time.Duration
	Err     error

	// Backup is the ID of the backup that a snapshot job has stored. It is set even if one of several stores failed.
	Backup string

	// IsSkipped is true if the job has not run because of [Options.NoOverlap].
	IsSkipped bool
}

// Once runs the job of [Options.Single] now, for each selected cluster. A failure of one cluster does not affect the others.
// Once calls done after each run, never concurrently.
func (s *Service) Once(ctx context.Context, done func(Outcome)) error {
	job := s.Single.Job
	clusters := s.first.Clusters

	flush := s.startNotifier(ctx)
	defer flush()

	var printing sync.Mutex
	var failed []error
	var runs errgroup.Group
	runs.SetLimit(s.first.Concurrency)

	for _, cluster := range clusters {
		runs.Go(func() error {
			run := s.once
			if s.NoOverlap && !cluster.IsOffline() {
				run = s.onceWithoutOverlap
			}
			outcome := run(ctx, cluster)

			printing.Lock()
			defer printing.Unlock()
			if outcome.Err != nil {
				failed = append(failed, fmt.Errorf("%s of %s: %w", job, cluster.Name, outcome.Err))
			}
			done(outcome)
			return nil
		})
	}
	_ = runs.Wait() // the goroutines collect their errors in a slice

	if len(failed) > 1 {
		return &multiError{fmt.Sprintf("%d of %d runs failed", len(failed), len(clusters)), errors.Join(failed...)}
	}
	return errors.Join(failed...)
}

func (s *Service) once(ctx context.Context, c config.Cluster) Outcome {
	r, err := s.daemon.Once(ctx, c.Name, s.Single.Job)
	return Outcome{Cluster: c.Name, Summary: r.Summary, Took: r.Finished.Sub(r.Started), Err: err, Backup: r.Backup}
}

// startNotifier starts sending events to the webhooks in the background. The returned function waits up to [LastWords] for the
// remaining events to be sent.
func (s *Service) startNotifier(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var all sync.WaitGroup
	all.Go(func() { s.logPanic(func() { s.notify.Run(ctx, LastWords) }) })
	return func() {
		cancel()
		all.Wait()
	}
}
