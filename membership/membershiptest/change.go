package membershiptest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// minConnected is how long a member has to be connected until the server counts it as active.
const minConnected = 5 * time.Second

// Change implements [membership.Changer]. It makes the same checks as etcd's server, and no others.
func (o *Operator) Change(ctx context.Context, endpoint string, step membership.Step) error {
	c := o.cluster
	_, unlock, err := o.enter(ctx, endpoint)
	if err != nil {
		return err
	}
	c.changes++
	number := c.changes
	unlock()

	if c.BeforeChange != nil {
		if err := c.BeforeChange(number, step); err != nil {
			return err
		}
	}

	n, unlock, err := o.enter(ctx, endpoint) // BeforeChange may have changed the cluster
	if err != nil {
		return err
	}
	err = c.change(n, endpoint, step)
	unlock()
	if err == nil && c.AfterChange != nil {
		err = c.AfterChange(number, step)
	}
	return err
}

func (c *Cluster) change(n *node, endpoint string, step membership.Step) error {
	if n.learner {
		return errLearner(endpoint)
	}

	target := c.member(step.ID)
	if target == nil && step.Kind != quorum.AddLearner {
		return fmt.Errorf("%s: %w", endpoint, membership.ErrNotFound)
	}
	if err := c.mayChange(n, target, step); err != nil {
		return fmt.Errorf("%s: %w", endpoint, err)
	}

	if !c.reachesLeader(n) {
		return noAnswer(endpoint)
	}
	if step.Kind == quorum.MoveLeader && (!target.acks() || !c.reachesLeader(target)) {
		return noAnswer(endpoint)
	}

	c.apply(target, step)
	c.log = append(c.log, step.String())
	c.settle()
	return nil
}

// mayChange makes the checks of the member that receives the request.
func (c *Cluster) mayChange(n, target *node, step membership.Step) error {
	switch step.Kind {
	case quorum.AddLearner:
		return c.mayAdd(n, step)
	case quorum.Promote:
		return c.mayPromote(target)
	case quorum.Remove:
		return c.mayRemove(n, target)
	case quorum.Update:
		if c.taken(step.PeerURLs, target) {
			return membership.ErrExists
		}
	case quorum.MoveLeader:
		if n != c.leader {
			return membership.ErrNotLeader
		}
		if target.learner {
			return fmt.Errorf("etcdserver: bad leader transferee")
		}
	default:
		return fmt.Errorf("%s does not change the members", step.Kind)
	}
	return nil
}

func (c *Cluster) mayAdd(n *node, step membership.Step) error {
	voters, learners := 0, 0
	for _, m := range c.nodes {
		if m.listed && m.learner {
			learners++
		} else if m.listed {
			voters++
		}
	}
	switch {
	case voters > 1 && c.connected(n) < quorum.Majority(voters+1):
		return membership.ErrUnhealthy
	case c.taken(step.PeerURLs, nil):
		return membership.ErrExists
	case learners > 0:
		return membership.ErrLearners
	}
	return nil
}

// mayPromote requires nine tenths of the leader's log, but not that the member is alive.
func (c *Cluster) mayPromote(target *node) error {
	if !target.learner {
		return membership.ErrNotLearner
	}
	if c.leader != nil && float64(target.applied) < 0.9*float64(c.committed) {
		return membership.ErrNotReady
	}

	voters, started := 1, 1
	for _, m := range c.nodes {
		if m.listed && !m.learner {
			voters++
			if m.published {
				started++
			}
		}
	}
	if started < quorum.Majority(voters) {
		return membership.ErrNotStarted
	}
	return nil
}

func (c *Cluster) mayRemove(n, target *node) error {
	if target.learner {
		return nil
	}

	voters, started := 0, 0
	for _, m := range c.nodes {
		if m.listed && !m.learner {
			voters++
			if m != target && m.published {
				started++
			}
		}
	}

	switch {
	case started < quorum.Majority(voters-1):
		return membership.ErrNotStarted
	case target != n && c.activeSince(n, target).IsZero():
		return nil // the server considers it down
	case c.connected(n)-1 < 1+(voters-1)/2:
		return membership.ErrUnhealthy
	}
	return nil
}

// taken reports whether a member other than by has any of the URLs.
func (c *Cluster) taken(urls []string, by *node) bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		return n.listed && n != by && slices.ContainsFunc(urls, func(u string) bool { return slices.Contains(n.peerURLs, u) })
	})
}

// connected returns the number of voters, including n itself, to which n has been connected for long enough.
func (c *Cluster) connected(n *node) int {
	count := 0
	for _, m := range c.nodes {
		if !m.listed || m.learner {
			continue
		}
		since := c.activeSince(n, m)
		if m == n || !since.IsZero() && !since.After(c.now.Add(-minConnected)) {
			count++
		}
	}
	return count
}

// activeSince returns since when n has been connected to another node. A paused node counts as connected
// until reads from its connections time out.
func (c *Cluster) activeSince(n, other *node) time.Time {
	timedOut := other.paused && c.now.Sub(other.pausedAt) > minConnected
	if !other.runs || other.side != n.side || timedOut {
		return time.Time{}
	}
	if n.since.After(other.since) {
		return n.since
	}
	return other.since
}

func (c *Cluster) apply(target *node, step membership.Step) {
	c.commit(1)
	switch step.Kind {
	case quorum.AddLearner:
		n := c.newNode(step.Name)
		n.listed, n.learner = true, true
		n.peerURLs, n.clientURLs = slices.Clone(step.PeerURLs), clientURLs(step.PeerURLs)
		n.addedAt = c.now
		n.db, n.inUse, n.quota = c.leader.db, c.leader.inUse, c.leader.quota
		c.insert(n)
	case quorum.Promote:
		target.learner = false
	case quorum.Remove:
		target.listed = false
	case quorum.Update:
		target.peerURLs, target.moved = slices.Clone(step.PeerURLs), false
		if losesLearner(c.leader.version) {
			target.learner = false
		}
	case quorum.MoveLeader:
		c.lead(target)
	}
}

// clientURLs returns the usual client URLs for peer URLs.
func clientURLs(peerURLs []string) []string {
	var urls []string
	for _, u := range peerURLs {
		urls = append(urls, strings.Replace(u, ":2380", ":2379", 1))
	}
	return urls
}

// losesLearner reports whether MemberUpdate turns a learner into a voter in this version.
func losesLearner(version string) bool {
	return olderThan(version, 3, 5, 31) || !olderThan(version, 3, 6, 0) && olderThan(version, 3, 6, 12)
}

func olderThan(version string, major, minor, patch int64) bool {
	v, err := semver.NewVersion(version)
	return err != nil || v.LessThan(semver.Version{Major: major, Minor: minor, Patch: patch})
}
