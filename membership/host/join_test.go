package host_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/quorum"
)

const peerURL = "https://192.0.2.3:2380" // of m3, on this host

func observe(t *testing.T, c *membershiptest.Cluster) *membership.Observation {
	t.Helper()
	o, err := membership.Observe(t.Context(), c, membership.ObserveOptions{Endpoints: c.Endpoints(), Now: c.Now, Sleep: c.Sleep})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestDecide(t *testing.T) {
	const (
		empty   = "empty"
		own     = "its own data"
		foreign = "data of another cluster"
		removed = "data of a removed member"
		damaged = "damaged data"
	)
	for _, c := range []struct {
		cluster string // "": no member answers
		disk    string
		want    host.Action
		why     string
	}{
		{"m1 leader\nm2\nm3", own, host.Nothing, "m3 is already a member and has its data"},
		{"m1 leader\nm2\nm3 stopped", own, host.Start, "is not running"},
		{"m1 leader\nm2\nm3 learner", own, host.Join, "m3 does not vote yet"},
		{"", own, host.Start, "the cluster is not responding"}, // all hosts boot together
		{"m1\nm2 stopped\nm3 stopped", own, host.Start, "the cluster is not responding"},

		{"m1 leader\nm2\nm3 stopped", empty, host.Remove, "m3 has lost its data"},
		{"m1 leader\nm2\nm3 learner stopped", empty, host.Remove, "m3 has lost its data"},
		{"m1 leader\nm2\nm3 learner never-started", empty, host.Join, "this host's member was added, but has never started"},
		{"m1 leader\nm2", empty, host.Join, "this host's etcd is not a member yet"},
		{"m1 leader\nm2\nm3", empty, host.Mistaken, "m3 is running"},
		{"m1\nm2 stopped\nm3 stopped", empty, host.Wait, "no quorum: 3 voters, 1 answers"},
		{"", empty, host.Wait, "no other member is responding"},

		{"m1 leader\nm2\nm3 stopped", foreign, host.Refuse, "belongs to another cluster, bad"},
		{"m1 leader\nm2", removed, host.Refuse, "belongs to member dead, which was removed"},
		{"m1 leader\nm2\nm3 learner never-started", removed, host.Refuse, "which was removed"},
		{"m1 leader\nm2\nm3 stopped", damaged, host.Refuse, "are damaged"},
	} {
		s := host.Seen{PeerURLs: []string{peerURL}, Data: c.disk != empty}
		if c.cluster != "" {
			cluster := membershiptest.New(t, c.cluster)
			s.Cluster = observe(t, cluster)
			s.Owner = datadir.Owner{Member: 0xdead, Cluster: s.Cluster.ClusterID}
			if strings.Contains(c.cluster, "m3") && c.disk == own {
				s.Owner.Member = uint64(cluster.ID("m3"))
			}
		}
		switch c.disk {
		case foreign:
			s.Owner.Cluster = 0xbad
		case damaged, empty:
			s.Owner = datadir.Owner{}
		}
		d := host.Decide(s)
		what := fmt.Sprintf("%q, and %s", c.cluster, c.disk)
		expect.Equal(t, what+": action", d.Action, c.want)
		expect.Equal(t, what+": names a member", d.Member != 0, d.Action == host.Remove)
		if !strings.Contains(d.Why, c.why) {
			t.Errorf("%s: got the reason %q, want %q in it", what, d.Why, c.why)
		}
	}
}

// Nothing proves data wrong but a cluster that has gone on without them.
func TestDecideWithTheDB(t *testing.T) {
	const removed, foreign = "removed", "foreign"
	for _, c := range []struct {
		cluster  string
		owner    string // a member of the cluster, or else of no member or of another cluster
		revision int64  // that of the cluster is 90000
		knows    int    // members
		want     host.Action
		why      string
	}{
		{"m1 leader\nm2\nm3", "m3", 90_001, 3, host.Nothing, "has its data"}, // written since the others were asked
		{"m1 leader\nm2\nm3 learner", "m3", 90_001, 3, host.Join, "does not vote yet"},
		{"m1 leader\nm2\nm3 stopped", "m3", 80_000, 3, host.Start, "is not running"},
		{"m1 leader\nm2\nm3 stopped", "m3", 2000, 1, host.Refuse, "bootstrapped on an empty disk"},

		{"m1 leader", removed, 90_001, 3, host.Start, "may be newer than the data on member m1"},
		{"m1 leader", removed, 80_000, 3, host.Start, "may be newer than the data on member m1"}, // which has grown
		{"m1 leader\nm2", removed, 80_000, 3, host.Refuse, "which was removed"},
		{"m1 leader", foreign, 90_001, 3, host.Start, "may be newer than the data on member m1"},
		{"m1 leader", foreign, 80_000, 3, host.Refuse, "belongs to another cluster"}, // restored on one host
		{"m1 leader\nm2\nm3 stopped", foreign, 2000, 1, host.Refuse, "belongs to another cluster"},
	} {
		cluster := membershiptest.New(t, c.cluster)
		s := host.Seen{PeerURLs: []string{peerURL}, Data: true, Revision: c.revision, Cluster: observe(t, cluster)}
		s.Owner = datadir.Owner{Member: 0xdead, Cluster: s.Cluster.ClusterID}
		switch c.owner {
		case removed:
		case foreign:
			s.Owner.Cluster = 0xbad
		default:
			s.Owner.Member = uint64(cluster.ID(c.owner))
		}
		s.Members = []quorum.ID{quorum.ID(s.Owner.Member), 1, 2}[:c.knows]
		serves := c.want == host.Start && c.owner == "m3"
		d := host.Decide(s)
		what := fmt.Sprintf("%q, and data of %s at revision %d with %d members", c.cluster, c.owner, c.revision, c.knows)
		expect.Equal(t, what+": action", d.Action, c.want)
		expect.Equal(t, what+": serves", d.Serves, serves)
		if !strings.Contains(d.Why, c.why) {
			t.Errorf("%s: got the reason %q, want %q in it", what, d.Why, c.why)
		}
	}
}

// joins does what the decisions say until nothing is left to do, or until the process is killed.
func joins(t *testing.T, c *membershiptest.Cluster, lost quorum.ID) error {
	for range 9 {
		s := host.Seen{PeerURLs: []string{peerURL}, Cluster: observe(t, c)}
		for _, m := range s.Cluster.Listed() {
			if m.PeerURLs[0] == peerURL && m.ID != lost && m.Started() { // it has written to the empty disk
				s.Data, s.Owner = true, datadir.Owner{Member: uint64(m.ID), Cluster: s.Cluster.ClusterID}
			}
		}
		e := membership.Executor{Client: c, Endpoints: c.Endpoints(), Who: "m3", Now: c.Now, Sleep: c.Sleep}
		var err error
		switch d := host.Decide(s); d.Action {
		case host.Remove:
			_, err = e.Run(t.Context(), membership.Remove(d.Member.String()))
		case host.Join:
			_, err = e.Run(t.Context(), membership.Add("m3", []string{peerURL}, true))
		case host.Nothing:
			return nil
		default:
			return errors.New(string(d.Action) + ": " + d.Why)
		}
		if err != nil {
			return err
		}
	}
	return errors.New("it never ends")
}

// Killed before and after any change and started again, a host that has lost its disk has one member, which was added once.
func TestKilledWhileJoining(t *testing.T) {
	for _, described := range []string{"m1 leader\nm2\nm3 stopped", "m1 leader\nm2", "m1 leader\nm2\nm3 learner never-started"} {
		for kill := range 7 {
			c := membershiptest.New(t, described)
			c.StartsAfter, c.CatchUp = time.Second, time.Second
			var lost quorum.ID
			if strings.HasSuffix(described, "stopped") {
				lost = c.ID("m3")
			}
			killed := func(moment int) error {
				if moment != kill {
					return nil
				}
				c.Crash()
				return membershiptest.ErrCrashed
			}
			c.BeforeChange = func(n int, _ membership.Step) error { return killed(2*n - 1) }
			c.AfterChange = func(n int, _ membership.Step) error { return killed(2 * n) }
			_ = joins(t, c, lost)
			c.Recover()
			c.BeforeChange, c.AfterChange = nil, nil
			if err := joins(t, c, lost); err != nil {
				t.Fatalf("%q, killed at %d: %v\n%s\n%q", described, kill, err, c, c.Changes())
			}
			o := observe(t, c)
			what := fmt.Sprintf("%q, killed at %d: %s\n%q\n", described, kill, c, c.Changes())
			expect.Equal(t, what+"voters", o.State().Count().Voters, 3)
			expect.Equal(t, what+"able voters", o.State().Count().Able, 3)
			expect.Equal(t, what+"listed members", len(o.Listed()), 3)
			if added := strings.Count(strings.Join(c.Changes(), "\n"), "add"); added > 1 {
				t.Errorf("%q, killed at %d: the member was added %d times: %q", described, kill, added, c.Changes())
			}
		}
	}
}
