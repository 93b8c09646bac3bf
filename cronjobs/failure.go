package cronjobs

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
)

// addAttempt returns the failure after one more failed attempt. before is nil at the first failed attempt, and is not modified.
func addAttempt(before *status.Failure, err error, now time.Time) *status.Failure {
	now = wallTime(now)
	hint := fail.Hint(err)
	f := &status.Failure{First: now, Last: now, Kind: errorKind(err), Err: err.Error(), Hint: hint.Text, Commands: hint.Commands}
	if before != nil && before.First.Before(now) { // the clock may have been set back
		f.First = before.First
	}
	return f
}

// noteFailure adds a failed attempt to the failure of a job, and returns the result. It returns nil if the attempt only had to wait.
func (c *cluster) noteFailure(j *job, err error) *status.Failure {
	if errors.Is(err, ErrBusy) {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if j.failure == nil {
		signal(c.observeNow) // the members or the stores may show the cause
	}

	j.failure = addAttempt(j.failure, err, c.o.Now())
	j.failure.Job = j.Name
	return j.failure
}

// failures returns the failures of this instance's jobs and captures. c.mu must be held.
func (c *cluster) failures() (all []status.Failure) {
	for _, j := range c.jobs {
		if j.failure != nil {
			all = append(all, *j.failure)
		}
	}

	for _, store := range c.config.Capture {
		if state := c.captures[store]; state != nil && state.failure != nil {
			all = append(all, *state.failure)
		}
	}
	return all
}

const (
	// republishPeriod is how often the published errors are renewed while the same things fail. A capture fails every few seconds, and
	// each change costs a write to etcd.
	republishPeriod = time.Minute

	// maxPublished limits the characters of a published error. The error of a verification can name thousands of backups.
	maxPublished = 1000
)

// publication holds the failures that this instance has last given to its elector.
type publication struct {
	failures []status.Failure
	at       time.Time
}

// publishedFailures implements [Candidate.Failures].
func (c *cluster) publishedFailures() []status.Failure {
	now := c.o.Now()
	s := c.status(now)

	c.mu.Lock()
	defer c.mu.Unlock()

	// Every instance observes the members itself, so it needs no failure of a watch job.
	current := slices.DeleteFunc(c.failures(), func(f status.Failure) bool { return f.Job.Traits().Watch || isResolved(&s, f, now) })
	for i := range current {
		current[i].Err = fmt.Sprintf("%.*s", maxPublished, current[i].Err)
	}

	isSame := func(a, b status.Failure) bool { return a.First.Equal(b.First) }
	if !slices.EqualFunc(current, c.published.failures, isSame) || now.Sub(c.published.at).Abs() >= republishPeriod {
		c.published = publication{current, now}
	}
	return c.published.failures
}

// isResolved reports whether a job's failure no longer counts, as after a verification by hand; see [status.Cluster.Fails].
func isResolved(s *status.Cluster, f status.Failure, now time.Time) bool {
	job := s.Job(f.Job)
	return job != nil && !s.Fails(job) && !s.IsUnrecorded(f, now)
}
