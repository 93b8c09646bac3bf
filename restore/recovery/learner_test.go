package recovery

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// withLearner returns a cluster whose first member is a learner. The hosts of the last members are off.
func withLearner(description string, off int) *View {
	v := world(description)
	v.Backup.Content.Members[0].IsLearner = true // the hosts share this list

	for _, h := range v.Hosts {
		h.Etcd.Serving = nil
	}
	for range off {
		v.loseLogin(len(v.Hosts)-1, Blocked)
	}
	return v
}

func TestALearnerReplacesVotersThatAreAllLost(t *testing.T) {
	for _, description := range []string{"whole, whole", "whole off, whole, whole, whole", "behind, whole, whole"} {
		t.Run(description, func(t *testing.T) {
			voters := strings.Count(description, ",")
			v := withLearner(description, voters)

			p, err := v.plan()
			if err != nil {
				t.Fatal(err)
			}

			expect.Contains(t, steps(p, nil), string(Restore)+" m1")
			expect.Contains(t, strings.Join(v.PromotedLearners(), "\n"), "m1 is a learner, and becomes a voter")
			expect.Equal(t, "writes may be lost", p.Loss != nil, true)

			_, flags := p.OpenRisks()
			expect.Equal(t, "hosts to declare as lost", strings.Count(flags, "--gone"), voters)
		})
	}
}

func TestALearnerGetsNoVoteWhileAVotersHostIsLeft(t *testing.T) {
	v := withLearner("whole, empty, whole", 1)

	expect.Contains(t, steps(v.plan()), string(Restore)+" m2")
	expect.Equal(t, "promoted learners", len(v.PromotedLearners()), 0)
}
