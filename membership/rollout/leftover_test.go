package rollout

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

// A host that was given up, and is switched on again, ends as if it had been there for its removal.
func TestAHostThatReturnsIsCleanedUp(t *testing.T) {
	for _, flag := range []string{"", " --control-plane"} {
		newLayout := func(description string) *site {
			if flag == "" {
				return newSite(t, description)
			}
			return newSite(t, description).stacked()
		}
		inOrder, s := newLayout(three), newLayout(oneDead)
		inOrder.must("remove m3" + flag)
		s.must("remove m3 --gone=m3" + flag)
		s.host("m3").isDown = false
		if s.host("m3").isNode {
			s.nodes["m3"] = false // its kubelet registers it again
		}
		s.must("remove 192.0.2.3" + flag)
		s.isAt(inOrder.state())

		if _, err := s.do("remove m4" + flag); !errors.Is(err, fail.ErrUsage) {
			t.Errorf("a host that never had a member: %v", err)
		}
	}
}

// The lost m3 returns at the address of m5, after another machine has taken over its name and its address.
func TestCleaningUpAHostKeepsItsSuccessor(t *testing.T) {
	s := newSite(t, oneDead)
	successor := s.host("m3")
	lost := *successor
	*successor = fakeHost{site: s, name: lost.name, address: lost.address}
	s.must("replace m3 m3")
	before := s.state()

	returned := s.host("m5")
	returned.flags = lost.flags
	returned.owner = lost.owner
	s.must("remove " + returned.address)
	s.isAt(before)
}

// A member without data still has a unit, which its removal has to disable.
func TestARemovalThatCannotStopEtcdIsRefusedBeforeItBegins(t *testing.T) {
	s := newSite(t, oneDead)
	h := s.host("m3")
	h.isDown = false
	h.owner = datadir.Owner{}
	h.isUnmanageable = true
	before := s.state()

	if _, err := s.do("remove m3"); !errors.Is(err, fail.ErrUnsafe) {
		t.Errorf("got %v, want a refusal", err)
	}
	s.isAt(before)
}
