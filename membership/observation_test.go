package membership_test

import (
	"context"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/quorum"
)

// doubtful is a cluster in which the answers of m3 are inconsistent.
type doubtful struct {
	*membershiptest.Cluster
	status  func(*membership.Status)
	cutOff  bool
	follows bool // it still counts as a follower
}

func (d doubtful) m3(endpoint string) bool { return endpoint == d.Endpoints()[2] }

func (d doubtful) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	s, err := d.Cluster.Status(ctx, endpoint)
	if err == nil && d.m3(endpoint) && d.status != nil {
		d.status(&s)
	}
	return s, err
}

func (d doubtful) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	if linearizable && d.cutOff && d.m3(endpoint) {
		return membership.List{}, context.DeadlineExceeded
	}
	return d.Cluster.Members(ctx, endpoint, linearizable)
}

// A member counts only if everything it says fits the leader, in its term.
func TestMembersThatDoNotCount(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3")
	for name, d := range map[string]doubtful{
		"it has not noticed yet that it is cut off": {cutOff: true},
		"it is in an older term":                    {status: func(s *membership.Status) { s.RaftTerm-- }},
		"it knows no leader":                        {status: func(s *membership.Status) { s.Leader = 0 }},
		"it follows another":                        {status: func(s *membership.Status) { s.Leader = c.ID("m2") }},
		"it leads too, in an older term":            {status: func(s *membership.Status) { s.Leader, s.RaftTerm = s.MemberID, s.RaftTerm-1 }},
		"it is behind by one entry":                 {status: func(s *membership.Status) { s.RaftApplied-- }, follows: true},
	} {
		t.Run(name, func(t *testing.T) {
			d.Cluster = c
			o, err := membership.Observe(t.Context(), d, lookAt(c))
			if err != nil {
				t.Fatal(err)
			}
			state := o.State()
			m3, _ := state.Member(c.ID("m3"))
			expect.Equal(t, "m3 is able", m3.Able(), false)
			expect.Equal(t, "m3 answers", m3.Answers, d.follows)
			expect.Equal(t, "able voters", state.Count().Able, 2)
			expect.Equal(t, "leader", state.Leader, c.ID("m1"))
			if t.Failed() {
				t.Log(seen(o))
			}
		})
	}
}

// The state for package quorum contains what was observed of a member.
func TestState(t *testing.T) {
	c := membershiptest.New(t,
		"m1 leader zone=a\nm2 zone=b corrupt\nm3 learner\nm4 stopped\nm5 learner never-started\nm6 behind=9\nm7\nm8\nm9")
	state := lookFrom(t, c).State()
	for name, want := range map[string]quorum.Member{
		"m1": {Name: "m1", Started: true, Answers: true, CaughtUp: true, Zone: "a"},
		"m2": {Name: "m2", Started: true, Answers: true, CaughtUp: true, Zone: "b", Corrupt: true},
		"m3": {Name: "m3", Started: true, Answers: true, CaughtUp: true, Learner: true},
		"m4": {Name: "m4", Started: true},
		"m5": {Learner: true},
		"m6": {Name: "m6", Started: true},
		"m7": {Name: "m7", Started: true, Answers: true, CaughtUp: true},
		"m8": {Name: "m8", Started: true, Answers: true, CaughtUp: true},
		"m9": {Name: "m9", Started: true, Answers: true, CaughtUp: true},
	} {
		want.ID = c.ID(name)
		if got, ok := state.Member(want.ID); !ok || got != want {
			t.Errorf("%s is %+v, want %+v", name, got, want)
		}
	}
	if len(state.Members) != 9 || state.Leader != c.ID("m1") {
		t.Errorf("state: %+v", state)
	}
}
