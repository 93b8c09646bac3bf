//go:build linux

package nodes

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

const memberJoin = "etcdha member join --wait=3m"

// The same line brings back each host of an etcd in static pods, and never bootstraps a new cluster.
func TestHostsJoinByOneLine(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	all := c.newExternalEtcd(c.boot("cp1"), asStaticPod)
	c.node("cp1").destroy()
	w1, w2, w3 := all[0], all[1], all[2]
	w1.eventually("etcdctl put kept yes" + asMember)
	w1.prints(memberJoin, 0, "w1 is already a member and has its data")

	c.logf("the leader loses its disk, and then a follower. The command is killed twice")
	for _, role := range []int{0, 1} {
		n := leaderFirst(all)[role]
		c.cutPower([]*node{n}, n)
		n.run("for seconds in 1 3; do timeout --signal=KILL $seconds " + memberJoin + "; done")
		n.must(memberJoin + " --set-aside; " + memberJoin) // kubelet may have been faster, and etcd cannot use what it has begun
		c.keepTheKey(all)
	}

	c.logf("the db of a member is damaged")
	w2.must("etcdha host stop etcd; truncate --size=10000 /var/lib/etcd/member/snap/db")
	w1.eventually("etcdctl endpoint health" + asMember)
	w2.prints(memberJoin, 11, "are damaged: db: ", "--set-aside")
	w2.must(memberJoin + " --set-aside")
	c.keepTheKey(all)

	c.logf("all hosts start together")
	for _, n := range all {
		n.must("etcdha host stop etcd; sed -i s/initial-cluster-state=new/initial-cluster-state=existing/ /etc/kubernetes/etcd.yaml")
	}
	w1.prints(memberJoin+" --wait=20s", 0, "this host has etcd data")

	c.logf("a host loses its disk while the others are stopped")
	c.cutPower(all[:1], w1)
	w1.prints(memberJoin+" --wait=6s", 1, "this host has no etcd data")
	atOnce(memberJoin, w2, w3)
	w1.must(memberJoin)
	c.keepTheKey(all)

	c.logf("a removed member returns with its data")
	w3.must("etcdha host stop etcd")
	w1.eventually("etcdctl endpoint health" + asMember) // w3 may have been the leader
	w1.must("etcdha member remove w3 --yes")
	w3.prints(memberJoin, 11, "which was removed", "to clean it up", "--set-aside")
	w3.must(memberJoin + " --set-aside")
	c.keepTheKey(all)

	c.logf("two hosts join at the same time")
	w1.must("etcdha member remove w2 --yes; etcdha member remove w3 --yes")
	loseData(w2, w3)
	atOnce(memberJoin, w2, w3)
	c.keepTheKey(all)

	c.logf("an etcd bootstraps a cluster of its own")
	byRole := leaderFirst(all)
	founder, others := byRole[2], byRole[:2]
	asStaticPod(founder, "new", founder) // as kubeadm upgrade writes it
	c.cutPower([]*node{founder}, founder)
	founder.eventually("test -e /var/lib/etcd/member/wal")
	others[0].prints(memberJoin+" --endpoints="+clientURLs(founder, others[0], others[1]), 0, "is already a member and has its data")
	founder.prints(memberJoin+" --wait=10s --endpoints="+clientURLs(others...), 11, "--set-aside")
	founder.must(memberJoin + " --set-aside --endpoints=" + clientURLs(others...))
	c.keepTheKey(all)

	c.logf("all disks are lost")
	c.cutPower(all, all...)
	for _, n := range all {
		n.prints(memberJoin+" --wait=6s", 1, "this host has no etcd data")
	}
}

// keepTheKey waits until all members vote, and each has the key from the beginning.
func (c *cluster) keepTheKey(members []*node) {
	c.t.Helper()
	c.hasVoters(members...)
	for _, n := range members {
		if got := n.eventually("etcdctl get kept" + asMember); got != "kept\nyes\n" {
			c.t.Fatalf("%s has lost the key: %q", n.name, got)
		}
	}
}

// leaderFirst returns the members in a new order.
func leaderFirst(members []*node) []*node {
	status := members[0].eventually("etcdctl endpoint status --cluster" + asMember + " | grep ', true, false, '") // is leader, is learner
	i := slices.IndexFunc(members, func(n *node) bool { return strings.HasPrefix(status, clientURLs(n)) })
	return slices.Concat(members[i:], members[:i])
}

// atOnce runs a line on all nodes at the same time. It has to succeed on each.
func atOnce(line string, nodes ...*node) {
	var started []*command
	for _, n := range nodes {
		started = append(started, n.start(line))
	}
	for i, c := range started {
		nodes[i].t.Helper()
		expect.NoError(nodes[i].t, c.wait().err())
	}
}
