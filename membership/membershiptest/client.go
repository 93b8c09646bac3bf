package membershiptest

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"time"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// ErrCrashed is the error of every call of an operator that has crashed.
var ErrCrashed = errors.New("the operator has crashed")

// Operator is a [membership.Client] that can crash. Several operators can change one cluster. [Cluster]
// contains one.
type Operator struct {
	cluster *Cluster
	crashed atomic.Bool
}

// NewOperator returns another operator.
func (c *Cluster) NewOperator() *Operator { return &Operator{cluster: c} }

// Crash stops the operator like a SIGKILL: every later call fails without effect, and its lock ends with its
// lease.
func (o *Operator) Crash() {
	o.crashed.Store(true)
	o.cluster.mu.Lock()
	defer o.cluster.mu.Unlock()
	if l := o.cluster.held; l != nil && l.operator == o {
		l.orphaned = true
	}
}

// Recover starts the operator again.
func (o *Operator) Recover() { o.crashed.Store(false) }

// enter locks the cluster and returns the node that answers at an endpoint. For a paused member, it returns a
// timeout.
func (o *Operator) enter(ctx context.Context, endpoint string) (*node, func(), error) {
	c := o.cluster
	if o.crashed.Load() {
		return nil, nil, ErrCrashed
	}
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}

	c.mu.Lock()
	n := c.at(endpoint)
	switch {
	case n == nil:
		c.mu.Unlock()
		return nil, nil, fmt.Errorf("%s: connection refused", endpoint)
	case n.paused:
		c.mu.Unlock()
		return nil, nil, noAnswer(endpoint)
	}
	return n, c.mu.Unlock, nil
}

// noAnswer returns the error of a request without an answer.
func noAnswer(endpoint string) error { return &timeoutError{endpoint} }

type timeoutError struct{ endpoint string }

func (e *timeoutError) Error() string { return e.endpoint + ": no answer in time" }

func (e *timeoutError) Unwrap() error { return context.DeadlineExceeded }

// at returns the node that runs at a client URL, or nil. If a member has replaced another one on the same
// host, it returns the new one.
func (c *Cluster) at(endpoint string) *node {
	var found *node
	for _, n := range c.nodes {
		if !slices.Contains(n.clientURLs, endpoint) {
			continue
		}
		if n.answersAs != nil {
			return n.answersAs
		}
		answers := n.runs && !n.unreachable
		if answers && (found == nil || n.listed) {
			found = n
		}
	}
	return found
}

// reachesLeader reports whether the node reaches the leader.
func (c *Cluster) reachesLeader(n *node) bool {
	return c.leader != nil && n.works() && n.side == c.leader.side
}

// Status implements [membership.Reader].
func (o *Operator) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	c := o.cluster
	n, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return membership.Status{}, err
	}
	defer unlock()

	if !n.removedAt.IsZero() { // "failed to find local ID in cluster members"
		n.runs = false
		c.log = append(c.log, "panic of "+n.name)
		return membership.Status{}, fmt.Errorf("%s: connection reset by peer", endpoint)
	}

	s := membership.Status{
		ClusterID:   c.id,
		MemberID:    n.id,
		Version:     n.version,
		DBSize:      n.db,
		DBSizeInUse: n.inUse,
		RaftTerm:    n.term,
		RaftIndex:   n.applied,
		RaftApplied: n.applied,
		Revision:    n.revision,
		Learner:     n.listed && n.learner,
		Alarms:      slices.Clone(c.alarms),
		Latency:     n.latency,
		ClockAhead:  n.clockAhead,
	}
	if !olderThan(n.version, 3, 6, 0) {
		s.DBSizeQuota = n.quota
	}
	if !n.configured {
		s.Flags = append([]string{"--name=" + n.name}, n.flags...)
	}
	if c.reachesLeader(n) && n.listed {
		s.Leader, s.RaftIndex = c.leader.id, c.committed
	} else {
		s.Errors = []string{"etcdserver: no leader"}
	}
	return s, nil
}

// StartTime returns when the node at an endpoint was started, or the zero time if it does not answer.
func (o *Operator) StartTime(ctx context.Context, endpoint string) time.Time {
	n, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return time.Time{}
	}
	defer unlock()
	return n.since
}

// Listens reports whether a running node listens at this peer URL, and the operator reaches it. A node that has moved listens at
// the host of its client URLs.
func (o *Operator) Listens(_ context.Context, peerURL string) bool {
	o.cluster.mu.Lock()
	defer o.cluster.mu.Unlock()
	return slices.ContainsFunc(o.cluster.nodes, func(n *node) bool {
		at, wanted := n.peerURLs, peerURL
		if n.moved {
			at, wanted = n.clientURLs, clientURLs([]string{peerURL})[0]
		}
		return n.runs && !n.closed && slices.Contains(at, wanted)
	})
}

// errLearner returns the error of a learner for most requests.
func errLearner(endpoint string) error {
	return fmt.Errorf("%s: etcdserver: rpc not supported for learner", endpoint)
}

// Members implements [membership.Reader].
func (o *Operator) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	c := o.cluster
	n, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return membership.List{}, err
	}
	defer unlock()
	isCurrent := c.reachesLeader(n) && n.listed && !n.lagging
	switch {
	case n.learner && n.listed:
		return membership.List{}, errLearner(endpoint)
	case linearizable && !isCurrent:
		return membership.List{}, noAnswer(endpoint)
	}
	return membership.List{ClusterID: c.id, MemberID: n.id, Members: slices.Clone(n.view)}, nil
}

// Hash implements [membership.Reader].
func (o *Operator) Hash(ctx context.Context, endpoint string, revision int64) (membership.Hash, error) {
	n, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return membership.Hash{}, err
	}
	defer unlock()
	if n.learner && n.listed {
		return membership.Hash{}, errLearner(endpoint)
	}

	if revision == 0 {
		revision = n.revision
	}
	if revision > n.revision {
		return membership.Hash{}, fmt.Errorf("%s: etcdserver: mvcc: required revision is a future revision", endpoint)
	}

	sum := crc32.ChecksumIEEE(fmt.Append(nil, revision))
	if n.corrupt {
		sum ^= uint32(n.id)
	}
	return membership.Hash{Hash: sum, Revision: revision, CompactRevision: revision / 2}, nil
}

// Defragment implements [membership.Changer].
func (o *Operator) Defragment(ctx context.Context, endpoint string) error {
	n, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return err
	}
	defer unlock()
	if n.learner && n.listed {
		return errLearner(endpoint)
	}
	n.db = n.inUse - n.compacted
	o.cluster.log = append(o.cluster.log, "defragment "+n.name)
	return nil
}

// Commit implements [membership.Changer].
func (o *Operator) Commit(ctx context.Context, endpoint string) error {
	n, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return err
	}
	defer unlock()
	n.inUse -= n.compacted
	n.compacted = 0
	return nil
}

// Disarm implements [membership.Changer].
func (o *Operator) Disarm(ctx context.Context, endpoint string, alarm membership.Alarm) error {
	n, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return err
	}
	defer unlock()
	if !o.cluster.reachesLeader(n) {
		return noAnswer(endpoint)
	}
	o.cluster.alarms = slices.DeleteFunc(o.cluster.alarms, func(a membership.Alarm) bool { return a == alarm })
	return nil
}

// member returns the listed node with an id, or nil.
func (c *Cluster) member(id quorum.ID) *node {
	for _, n := range c.nodes {
		if n.listed && n.id == id {
			return n
		}
	}
	return nil
}
