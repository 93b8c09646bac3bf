package membership_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// lookFrom observes the cluster from all of its endpoints, or from some.
func lookFrom(t *testing.T, c *membershiptest.Cluster, endpoints ...string) *membership.Observation {
	t.Helper()
	o, err := membership.Observe(t.Context(), c, lookAt(c, endpoints...))
	if err == nil && o.Alarmed(membership.Corrupt) {
		_, err = membership.AgreeHash(t.Context(), c, o)
	}
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func lookAt(c *membershiptest.Cluster, endpoints ...string) membership.ObserveOptions {
	if len(endpoints) == 0 {
		endpoints = c.Endpoints()
	}
	return membership.ObserveOptions{Endpoints: endpoints, Zones: c.Zones(), Now: c.Now, Sleep: c.Sleep}
}

// seen describes the members in an observation.
func seen(o *membership.Observation) string {
	var words []string
	for _, m := range o.Members {
		s := m.Label()
		if m.Learner {
			s += " learner"
		}
		if m.ID == o.Leader {
			s += " leader"
		}
		if q, ok := o.State().Member(m.ID); ok && q.Able() {
			s += " able"
		}
		if m.Ghost {
			s += " ghost"
		}
		if m.Err != nil {
			_, why, _ := strings.Cut(m.Err.Error(), ": ")
			if why == "" {
				why = m.Err.Error()
			}
			s += " (" + why + ")"
		}
		words = append(words, s)
	}
	if !o.HasQuorum {
		words = append(words, "no quorum")
	}
	return strings.Join(words, ", ")
}

func TestObserve(t *testing.T) {
	for _, c := range []struct {
		name, cluster, want string
	}{
		{"all is well", "m1\nm2 leader\nm3", "m1 able, m2 leader able, m3 able"},
		{"one is down", "m1\nm2 leader\nm3 stopped", "m1 able, m2 leader able, m3 (connection refused)"},
		{"one is paused", "m1\nm2 leader\nm3 paused", "m1 able, m2 leader able, m3 (no answer in time)"},
		{"one is cut off from the others, not from us", "m1\nm2 leader\nm3 cut",
			"m1 able, m2 leader able, m3 (the member is cut off from the leader)"},
		{"one takes nothing in", "m1\nm2 leader\nm3 behind=5000", "m1 able, m2 leader able, m3 (the member is cut off from the leader)"},
		{"a learner takes nothing in", "m1\nm2 leader\nm3\nm4 learner behind=5000", "m1 able, m2 leader able, m3 able, m4 learner"},
		{"a learner that has caught up", "m1 leader\nm2\nm3\nm4 learner", "m1 leader able, m2 able, m3 able, m4 learner able"},
		{"a corrupt one", "m1 leader\nm2 corrupt\nm3", "m1 leader able, m2, m3 able"},
		{"a ghost", "m1 leader\nm2\nm3 ghost", "m1 leader able, m2 able"},
		{"quorum is lost", "m1\nm2 stopped\nm3 paused", "m1, m2 (connection refused), m3 (no answer in time), no quorum"},
		{"split in three", "m1 cut\nm2 cut\nm3 cut", "m1, m2, m3, no quorum"},
		{"alone", "m1", "m1 leader able"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := seen(lookFrom(t, membershiptest.New(t, c.cluster))); got != c.want {
				t.Errorf("seen: %s\nwant: %s", got, c.want)
			}
		})
	}
}

// One endpoint is enough, since the others are in its member list. It may be any member that has a
// list, even one that is cut off.
func TestOneEndpointLeadsToAll(t *testing.T) {
	c := membershiptest.New(t, "m1 cut\nm2 leader\nm3\nm4\nm5 stopped")
	want := "m1 (the member is cut off from the leader), m2 leader able, m3 able, m4 able, m5 (connection refused)"
	for _, endpoint := range c.Endpoints()[:4] {
		if got := seen(lookFrom(t, c, endpoint)); got != want {
			t.Errorf("from %s: %s\nwant: %s", endpoint, got, want)
		}
	}
}

// The list of a member that has missed a removal is not used.
func TestOutdatedList(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3\nm4")
	c.Partition("m4")
	change(t, c, remove(c, "m3"))
	o := lookFrom(t, c, c.Endpoints()[2]) // m4's
	if got, want := seen(o), "m1 leader able, m2 able, m4 (the member is cut off from the leader)"; got != want {
		t.Errorf("seen: %s\nwant: %s", got, want)
	}
	const differs = "m4 has a different member list: m3 is only in that list"
	if got := texts(membership.Findings(o), "lists-differ"); !slices.Equal(got, []string{differs}) {
		t.Errorf("findings: %q", got)
	}
}

// Without quorum, the list is that of the member that is furthest ahead.
func TestListWithoutQuorum(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3\nm4")
	c.Partition("m4")
	change(t, c, remove(c, "m3"))
	c.Stop("m1")

	for _, endpoints := range [][]string{c.Endpoints(), {c.Endpoints()[2], c.Endpoints()[1]}} {
		o := lookFrom(t, c, endpoints...)
		if got, want := seen(o), "m1 (connection refused), m2, m4, no quorum"; got != want {
			t.Errorf("seen: %s\nwant: %s", got, want)
		}
		found := membership.Findings(o)
		lost := texts(found, "quorum-lost")
		if len(lost) != 1 || !strings.Contains(lost[0], "newest first: m2 (term 4, index 100001), m4 (term 4, index 100000)") {
			t.Errorf("findings: %q", lost)
		}
		const differs = "m4 has a different member list: m3 is only in that list"
		if lists := texts(found, "lists-differ"); !slices.Equal(lists, []string{differs}) {
			t.Errorf("findings: %q", lists)
		}
		if len(o.Lists) != 2 {
			t.Errorf("there are %d lists, want both", len(o.Lists))
		}
	}
}

func TestNobodyAnswers(t *testing.T) {
	c := membershiptest.New(t, "m1 stopped\nm2 paused")
	_, err := membership.Observe(t.Context(), c, lookAt(c))
	expect.ErrorIs(t, err, context.DeadlineExceeded)
	if want := "observe cluster: https://192.0.2.1:2379: connection refused"; !strings.HasPrefix(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want the prefix %q", err, want)
	}
	_, err = membership.Observe(t.Context(), c, membership.ObserveOptions{Now: c.Now})
	if err == nil || err.Error() != "observe cluster: no endpoints" {
		t.Errorf("without endpoints: %v", err)
	}
}

func TestObserveEndsWithItsContext(t *testing.T) {
	c := membershiptest.New(t, "m1\nm2 leader\nm3")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := membership.Observe(ctx, c, lookAt(c)); !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "192.0.2.1") {
		t.Errorf("%v; want %v and nothing else", err, context.Canceled)
	}
}

// A learner returns no member list, so it is not enough as the only endpoint.
func TestOnlyALearner(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2 learner")
	_, err := membership.Observe(t.Context(), c, lookAt(c, c.Endpoints()[1]))
	if err == nil || !strings.Contains(err.Error(), "not supported for learner") {
		t.Errorf("%v", err)
	}
}

// Members get some time to catch up.
func TestCatchingUp(t *testing.T) {
	for _, c := range []struct {
		takes time.Duration
		want  string
	}{
		{4 * time.Second, "m1 leader able, m2 learner able"},
		{6 * time.Second, "m1 leader able, m2 learner"},
	} {
		cluster := membershiptest.New(t, "m1 leader\nm2 learner never-started")
		cluster.CatchUp = c.takes
		cluster.Start("m2")
		begin := cluster.Now()
		o := lookFrom(t, cluster)
		if got := seen(o); got != c.want {
			t.Errorf("when it takes %s: %s, want %s", c.takes, got, c.want)
		}
		if took := cluster.Now().Sub(begin); took > membership.AnswerTimeout+time.Second {
			t.Errorf("that took %s", took)
		}
		if o.At != begin {
			t.Errorf("observed at %s, want the beginning %s", o.At, begin)
		}
	}
}

// Observe does not wait for a member that cannot count as healthy anyway.
func TestACutOffMemberIsNotWaitedFor(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 cut")
	begin := c.Now()
	lookFrom(t, c)
	if took := c.Now().Sub(begin); took > 0 {
		t.Errorf("that took %s", took)
	}
}

// A client URL that leads to another member says nothing about its own member.
func TestEndpointLeadsToAnotherMember(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3")
	c.AnswerAs("m3", "m1")
	o := lookFrom(t, c, c.Endpoints()[0])
	other := fmt.Sprintf("a different member, %s, responds at this URL", c.ID("m1"))
	if got, want := seen(o), "m1 leader able, m2 able, m3 ("+other+")"; got != want {
		t.Errorf("seen: %s\nwant: %s", got, want)
	}
	want := "m3 cannot be reached: its client URL https://192.0.2.3:2379 points to m1"
	if got := texts(membership.Findings(o), "wrong-member"); !slices.Equal(got, []string{want}) {
		t.Errorf("findings: %q", got)
	}
}

// The cluster is that of the first endpoint that answers.
func TestEndpointsOfTwoClusters(t *testing.T) {
	one := membershiptest.New(t,
		"m1 leader client=https://192.0.2.1:2379\nm2 stopped client=https://192.0.2.2:2379\nm3 client=https://192.0.2.3:2379")
	two := membershiptest.New(t, "cluster id=beef\nx1 leader client=https://192.0.2.11:2379")
	both := twoClusters{one, two}
	options := lookAt(one, "https://192.0.2.2:2379", "https://192.0.2.1:2379", "https://192.0.2.11:2379")
	o, err := membership.Observe(t.Context(), both, options)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := seen(o), "m1 leader able, m2 (connection refused), m3 able"; got != want {
		t.Errorf("seen: %s\nwant: %s", got, want)
	}
	want := "https://192.0.2.11:2379 belongs to another cluster, beef, with revision 90000 in raft term 4. " +
		"This cluster is cdf818194e3a8c32, with revision 90000 in raft term 4"
	if got := texts(membership.Findings(o), "other-cluster"); !slices.Equal(got, []string{want}) {
		t.Errorf("findings: %q", got)
	}
}

// twoClusters has endpoints of two clusters.
type twoClusters struct{ one, two *membershiptest.Cluster }

func (b twoClusters) of(endpoint string) membership.Reader {
	if slices.Contains(b.two.Endpoints(), endpoint) {
		return b.two
	}
	return b.one
}

func (b twoClusters) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	return b.of(endpoint).Status(ctx, endpoint)
}

func (b twoClusters) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	return b.of(endpoint).Members(ctx, endpoint, linearizable)
}

func (b twoClusters) Hash(ctx context.Context, endpoint string, revision int64) (membership.Hash, error) {
	return b.of(endpoint).Hash(ctx, endpoint, revision)
}

// Two members have joined a restored one with empty disks and the old ids. They have caught up with the raft log, and have none
// of the data. Nobody is told to replace a member before the data are saved.
func TestMembersJoinedWithoutData(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3\nm4 stopped")
	o, err := membership.Observe(t.Context(), withoutData{c, c.Endpoints()[1:3]}, lookAt(c))
	if err != nil {
		t.Fatal(err)
	}
	found := membership.Findings(o)
	want := "members have different data: https://192.0.2.1:2379 had reached revision 90000, but https://192.0.2.2:2379 has revision " +
		"1, https://192.0.2.3:2379 has revision 1"
	if got := texts(found, "histories-differ"); !slices.Equal(got, []string{want}) {
		t.Errorf("findings: %q", got)
	}
	for _, f := range found {
		if strings.Contains(f.Remedy.Text, "etcdha member") {
			t.Errorf("%s: %s", f.Text, f.Remedy)
		}
	}
}

type withoutData struct {
	*membershiptest.Cluster
	empty []string
}

func (w withoutData) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	s, err := w.Cluster.Status(ctx, endpoint)
	if slices.Contains(w.empty, endpoint) {
		s.Revision = 1
	}
	return s, err
}

// Linearizable reads fail during an election. Observe waits for its end, and only then reports a loss of
// quorum.
func TestElectionIsNotLossOfQuorum(t *testing.T) {
	for _, c := range []struct {
		lasts time.Duration
		want  string
	}{
		{3 * time.Second, "m1 leader able, m2 able, m3 able"},
		{time.Minute, "m1, m2, m3, no quorum"},
	} {
		cluster := membershiptest.New(t, "m1 leader\nm2\nm3")
		begin := cluster.Now()
		o, err := membership.Observe(t.Context(), electing{cluster, begin.Add(c.lasts)}, lookAt(cluster))
		if err != nil {
			t.Fatal(err)
		}
		if got := seen(o); got != c.want {
			t.Errorf("seen: %s\nwant: %s", got, c.want)
		}
		if took := cluster.Now().Sub(begin); took > membership.AnswerTimeout+time.Second {
			t.Errorf("that took %s", took)
		}
	}
}

// Members that bring the quorum back while the others are asked are healthy: nobody is told to replace them.
func TestQuorumComesBackMeanwhile(t *testing.T) {
	c := membershiptest.New(t, "m1\nm2 stopped\nm3 stopped")
	o, err := membership.Observe(t.Context(), returning{c}, lookAt(c))
	if err != nil {
		t.Fatal(err)
	}
	if found := membership.Findings(o); len(found) > 0 || o.Leader == 0 {
		t.Errorf("seen: %s\nfindings:\n%s", seen(o), inWords(found))
	}
}

// returning is a cluster whose members start again during the first request that needs a quorum.
type returning struct{ *membershiptest.Cluster }

func (r returning) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	if linearizable && !r.HasQuorum() {
		r.Start("m2")
		r.Start("m3")
		_ = r.Sleep(ctx, time.Second)
	}
	return r.Cluster.Members(ctx, endpoint, linearizable)
}

type electing struct {
	*membershiptest.Cluster
	until time.Time
}

func (e electing) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	if linearizable && e.Now().Before(e.until) {
		return membership.List{}, errors.New("etcdserver: leader changed")
	}
	return e.Cluster.Members(ctx, endpoint, linearizable)
}
