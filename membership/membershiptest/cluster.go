// Package membershiptest simulates an etcd cluster in memory, for tests of membership changes. It has the same
// rules as etcd's server. If the server would accept a change that costs quorum, so does the simulation, and the
// test fails.
//
// The simulation is deterministic. Its clock advances only in Sleep, elections take no time, and the same calls lead
// to the same cluster.
package membershiptest

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Cluster is a simulated cluster and a [membership.Client] of it.
type Cluster struct {
	Operator // for tests with a single operator

	// BeforeChange and AfterChange are called around each change. The first change has the number 1.
	// If BeforeChange fails, the change has no effect. If AfterChange fails, the change has taken effect.
	// In both cases, the caller gets the error.
	BeforeChange, AfterChange func(n int, step membership.Step) error
	// StartsAfter is the time after which the etcd of an added member starts.
	// If it is zero, the test has to call [Cluster.Start].
	StartsAfter time.Duration
	// CatchUp is how long a new member takes to catch up.
	CatchUp time.Duration

	mu        sync.Mutex
	now       time.Time
	id        uint64
	nodes     []*node // all nodes that ever existed, in order of their ids
	leader    *node   // nil without quorum
	term      uint64
	committed uint64
	revision  int64
	alarms    []membership.Alarm
	updates   []membership.UpdateRecord
	held      *lock
	changes   int
	later     []event
	log       []string
}

// event is a function that runs at a time.
type event struct {
	at time.Time
	do func()
}

// node is an etcd process, whether it is a member of the cluster or not.
type node struct {
	id         quorum.ID
	name       string // hidden from the member list until the node has started
	peerURLs   []string
	clientURLs []string
	zone       string
	version    string

	listed    bool      // it is a member
	removedAt time.Time // when it learned of its removal; zero before that
	learner   bool
	published bool // the cluster knows its name

	runs     bool
	paused   bool
	lagging  bool // applies no more entries
	behind   uint64
	side     int       // of a partition; nodes on the same side reach each other
	since    time.Time // when it last became reachable
	pausedAt time.Time
	addedAt  time.Time
	ready    time.Time // when it will have caught up

	term, applied uint64
	revision      int64
	view          []membership.Listed

	corrupt          bool
	db, inUse, quota int64
	compacted        int64 // the part of inUse that the next commit frees
	latency          time.Duration
	clockAhead       *time.Duration
	answersAs        *node // its client URLs lead to this node, as through a tunnel
	unreachable      bool  // clients cannot connect to it
	moved            bool  // nobody answers at its peer URLs
	closed           bool  // operators cannot connect to its port for peers
	flags            []string
	configured       bool // its settings come from its environment, so its status shows no flags
}

// removalExitDelay is how long etcd continues after it has learned of its removal.
const removalExitDelay = time.Second

// works reports whether the node runs and is not paused.
func (n *node) works() bool { return n.runs && !n.paused }

// acks reports whether the node acknowledges new entries.
func (n *node) acks() bool { return n.works() && !n.lagging }

// settle updates everything that changes by itself, such as the leader.
func (c *Cluster) settle() {
	c.elect()

	for _, n := range c.nodes {
		if c.leader == nil || n.side != c.leader.side || !n.works() {
			continue
		}
		if !n.listed {
			if n.removedAt.IsZero() {
				n.removedAt = c.now
			}
			n.runs = c.now.Before(n.removedAt.Add(removalExitDelay))
			continue
		}
		n.term = c.term
		n.published = true
		if n.lagging || c.now.Before(n.ready) {
			continue
		}
		n.applied, n.revision = c.committed, c.revision
	}

	list := c.list()
	for _, n := range c.nodes {
		getsList := n.listed || c.now.After(n.removedAt) && !n.removedAt.IsZero()
		if c.reachesLeader(n) && getsList {
			n.view = list
		}
	}

	c.renew()
}

// elect keeps the leader while it has quorum, or chooses a new one.
func (c *Cluster) elect() {
	leaderWorks := c.leader != nil && c.leader.listed && c.leader.works()
	if leaderWorks && c.quorate(c.leader.side) {
		return
	}
	c.leader = nil
	var best *node
	for _, n := range c.nodes {
		if c.canLead(n) && (best == nil || n.applied > best.applied) {
			best = n
		}
	}
	if best != nil {
		c.lead(best)
	}
}

// canLead reports whether a node can win an election.
func (c *Cluster) canLead(n *node) bool {
	isVoter := n.listed && !n.learner
	return isVoter && n.acks() && c.quorate(n.side)
}

// lead makes a node the leader. It gives every lease a full TTL again, as etcd does.
func (c *Cluster) lead(n *node) {
	c.leader = n
	c.term++
	if c.held != nil && c.held.orphaned {
		c.held.deadline = c.now.Add(membership.LockTTL)
	}
}

// quorate reports whether one side of a partition can commit.
func (c *Cluster) quorate(side int) bool {
	voters, acks := 0, 0
	for _, n := range c.nodes {
		if n.listed && !n.learner {
			voters++
			if n.acks() && n.side == side {
				acks++
			}
		}
	}
	return acks >= quorum.Majority(voters)
}

// list returns the current member list.
func (c *Cluster) list() []membership.Listed {
	var list []membership.Listed
	for _, n := range c.nodes {
		if !n.listed {
			continue
		}
		l := membership.Listed{ID: n.id, PeerURLs: slices.Clone(n.peerURLs), Learner: n.learner}
		if n.published {
			l.Name, l.ClientURLs = n.name, slices.Clone(n.clientURLs)
		}
		list = append(list, l)
	}
	return list
}

// newNode returns a node with an id that sorts by creation and is the same in every run.
func (c *Cluster) newNode(name string) *node {
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "member %d", len(c.nodes)+1)
	return &node{
		id:      quorum.ID(uint64(0x11+len(c.nodes))<<56 | h.Sum64()>>8),
		name:    name,
		version: defaultVersion,
		latency: time.Millisecond,
	}
}

func (c *Cluster) insert(n *node) {
	c.nodes = append(c.nodes, n)
	slices.SortFunc(c.nodes, func(a, b *node) int { return cmp.Compare(a.id, b.id) })
}

// Now returns the time of the cluster's clock.
func (c *Cluster) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// tick is the resolution of the cluster's clock.
const tick = 100 * time.Millisecond

// Sleep advances the clock, and runs everything that is due.
func (c *Cluster) Sleep(ctx context.Context, d time.Duration) error {
	for d > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		c.mu.Lock()
		c.now = c.now.Add(min(tick, d))
		due := c.due()
		c.startAdded()
		c.settle()
		c.mu.Unlock()
		for _, do := range due {
			do()
		}
		d -= tick
	}
	return ctx.Err()
}

// After calls do when the clock has advanced by d.
func (c *Cluster) After(d time.Duration, do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.later = append(c.later, event{c.now.Add(d), do})
}

func (c *Cluster) due() (do []func()) {
	c.later = slices.DeleteFunc(c.later, func(e event) bool {
		if e.at.After(c.now) {
			return false
		}
		do = append(do, e.do)
		return true
	})
	return do
}

func (c *Cluster) startAdded() {
	for _, n := range c.nodes {
		neverStarted := n.listed && !n.published && !n.runs
		isDue := c.StartsAfter > 0 && !n.addedAt.IsZero() && !c.now.Before(n.addedAt.Add(c.StartsAfter))
		if neverStarted && isDue {
			c.run(n)
		}
	}
}
