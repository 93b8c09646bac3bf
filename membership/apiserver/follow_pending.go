package apiserver

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// pending is a new server list that is waiting to be applied. The zero value means that the file is up to date.
type pending struct {
	servers   []string
	since     time.Time
	checks    int  // number of consecutive checks that chose this list
	withdrawn bool // the list drops a member that is marked for removal
}

// next returns the pending state after one more check. If the required list has changed, the waiting period starts
// over. It has no side effects.
func (p pending) next(now time.Time, servers []string, inStep, withdrawn bool) pending {
	if inStep {
		return pending{}
	}

	if !p.exists() || !SameServers(p.servers, servers) {
		p = pending{servers: servers, since: now}
	}
	p.checks++
	p.withdrawn = withdrawn
	return p
}

// exists reports whether a new list is waiting to be applied.
func (p pending) exists() bool { return p.checks > 0 }

// withdrawalChecks is how many consecutive checks must choose the same new server list, if that list drops a member that
// is marked for removal. One check would be enough to trust the mark, because the mark is an operator's decision. The
// second check confirms that the other servers in the new list are stable.
const withdrawalChecks = 2

// isDue reports whether the pending list has been stable for long enough to be applied.
func (p pending) isDue(now time.Time, settle time.Duration) bool {
	if p.withdrawn && p.checks >= withdrawalChecks {
		return true
	}
	return p.exists() && p.age(now) >= settle
}

// age returns how long the list has been pending.
func (p pending) age(now time.Time) time.Duration {
	if !p.exists() {
		return 0
	}
	return now.Sub(p.since)
}

const (
	// initialBackoff is the delay after the first failure. The delay doubles with each further failure.
	initialBackoff = time.Minute

	// maxRewireBackoff is the longest delay between rewiring attempts, each of which may restart the apiserver twice.
	maxRewireBackoff = time.Hour

	// maxConfigBackoff is the longest delay between attempts to update kubeadm's configuration. It is shorter than maxRewireBackoff,
	// because these attempts restart nothing.
	maxConfigBackoff = 10 * time.Minute
)

// attempts tracks the failed attempts to write a server list, in order to delay retries.
type attempts struct {
	servers []string
	failed  int       // number of failures that have increased the delay
	until   time.Time // earliest time for the next attempt
	err     error     // error of the last failed attempt; nil if none has failed
}

// afterFailure returns the retry state after one more failure. The delay doubles, up to the given maximum.
func (a attempts) afterFailure(now time.Time, longest time.Duration, err error) attempts {
	const doublings = 10 // enough to exceed every maximum delay
	a.until = now.Add(min(initialBackoff<<min(a.failed, doublings), longest))
	a.err = err
	a.failed++
	return a
}

// afterFailedRewire returns the retry state after a failed rewiring. The retry delay grows only if the failure may
// have restarted the apiserver.
func (a attempts) afterFailedRewire(now time.Time, servers []string, err error) attempts {
	if !SameServers(a.servers, servers) {
		a = attempts{servers: servers}
	}

	if errors.Is(err, ErrTakenBack) {
		return a.afterFailure(now, maxRewireBackoff, withStage(fmt.Sprintf("rewire, attempt %d", a.failed+1), err))
	}
	a.until = now.Add(initialBackoff)
	a.err = withStage("rewire", err)
	return a
}

// backoffError returns the last attempt's error while it is too early to retry the given list, and nil otherwise.
func (a attempts) backoffError(now time.Time, servers []string) error {
	if a.err == nil || !SameServers(a.servers, servers) || !now.Before(a.until) {
		return nil
	}
	return a.err
}

// stageError is an error labeled with the stage of the check that failed. The stage identifies a recurring problem,
// because the error text often varies between checks.
type stageError struct {
	stage string
	err   error
}

func withStage(stage string, err error) error {
	return &stageError{stage, err}
}

func (e *stageError) Error() string { return fmt.Sprintf("%s: %v", e.stage, e.err) }

func (e *stageError) Unwrap() error { return e.err }

// problemLog logs a problem once when it begins, and once when it ends.
type problemLog struct {
	log   *slog.Logger
	stage string
}

func (t *problemLog) record(err error) {
	stage := ""
	if err != nil {
		stage = "look"
		if s, ok := errors.AsType[*stageError](err); ok {
			stage = s.stage
		}
	}

	switch {
	case stage == t.stage:
	case stage != "":
		log := t.log
		if hint := fail.Hint(err); !hint.IsZero() {
			log = log.With("hint", hint)
		}
		log.Warn("cannot follow", "why", err)
	default:
		t.log.Info("following again", "after", t.stage)
	}

	t.stage = stage
}
