package cronjobs

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
)

// reconfigurer is an [Elector] that can go on with a changed configuration of its cluster.
type reconfigurer interface {
	// Reconfigure makes the elector use the new configuration. It returns false, and changes nothing, if that needs a new
	// elector.
	Reconfigure(config.Cluster) bool
}

// leadFunc does the work of the active instance until its context ends.
type leadFunc = func(context.Context, election.Term)

// candidacy is this instance's part in the election of one cluster.
//
// It outlives a change of the cluster's configuration, so that the active instance keeps the lock. A new elector would wait
// for a whole lease duration before its first term, and no changes would be captured meanwhile.
type candidacy struct {
	elector Elector
	cluster atomic.Pointer[cluster] // answers the elector's callbacks

	work chan leadFunc // the elector receives from it while this instance is active

	running context.Context // ends when the elector has returned, or is told to return
	cancel  context.CancelFunc
	group   fail.Group
}

// newCandidacy begins to take part in the election of a cluster.
func newCandidacy(c *cluster) *candidacy {
	own := &candidacy{elector: alwaysActive{c.o.Instance}, work: make(chan leadFunc)}
	own.cluster.Store(c)

	if !c.config.IsOffline() { // the election needs access to etcd
		own.elector = c.o.Elect(c.config, Candidate{
			Idle:   func() bool { return own.cluster.Load().isIdle() },
			Fit:    func() bool { return own.cluster.Load().isEligible() },
			CutOff: func() bool { return own.cluster.Load().isCutOff() },
			Stays:  func() bool { return own.cluster.Load().capturesOnlyCluster() },
			Due:    func() int { return own.cluster.Load().overdueTurns() },
			Taken:  func(string) {},

			Failures: func() []status.Failure { return own.cluster.Load().publishedFailures() },
		})
	}

	own.running, own.cancel = context.WithCancel(context.Background())
	own.group.Go(func() {
		defer own.cancel()
		own.elector.Run(own.running, own.lead)
	})
	return own
}

// lead lasts for one term. It runs the work of each configuration that is in use during that term.
func (c *candidacy) lead(term context.Context, lock election.Term) {
	for term.Err() == nil {
		select {
		case work := <-c.work:
			work(term, lock)
		case <-term.Done():
		}
	}
}

// serve calls lead whenever this instance is active, until ctx or the candidacy ends. It returns after lead has returned.
func (c *candidacy) serve(ctx context.Context, lead leadFunc) {
	for ctx.Err() == nil {
		done := make(chan struct{})
		work := func(term context.Context, lock election.Term) {
			defer close(done)
			leadUntil(ctx, term, lock, lead)
		}

		select {
		case c.work <- work:
			<-done
		case <-ctx.Done():
		case <-c.running.Done():
			return
		}
	}
}

// leadUntil calls lead for the part of a term that lasts until ctx ends.
func leadUntil(ctx, term context.Context, lock election.Term, lead leadFunc) {
	part, cancel := context.WithCancel(term)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()

	// The lock may outlast ctx. An interrupted job must not act under it, beside the jobs of the next configuration.
	isHeld := lock.MayAct
	lock.MayAct = func() error {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("the jobs of this cluster were stopped: %w", err)
		}
		return isHeld()
	}

	lead(part, lock)
}

// end leaves the election, and returns after the lock was released. It passes on a panic of the elector.
func (c *candidacy) end() {
	c.cancel()
	c.group.Wait()
}

// capturesOnlyCluster reports whether the cluster's changes are captured, and the daemon has no other cluster. A handover would then
// pause the capture, and spread no load.
func (c *cluster) capturesOnlyCluster() bool { return len(c.config.Capture) > 0 && c.hasNoOthers() }

// resign ends the cluster's candidacy, if it has one.
func (c *cluster) resign() {
	if own := c.candidacy; own != nil {
		c.candidacy = nil
		own.end()
	}
}

// passCandidacy hands the candidacy of a stopped cluster to its successor, which has not started. It ends the candidacy if
// the successor needs another elector.
func (c *cluster) passCandidacy(successor *cluster) {
	own := c.candidacy
	if own == nil {
		return
	}

	if r, ok := own.elector.(reconfigurer); !ok || !r.Reconfigure(successor.config) {
		c.contain("election", c.resign)
		return
	}

	own.cluster.Store(successor)
	successor.candidacy = own
	c.candidacy = nil
}
