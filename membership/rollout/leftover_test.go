package rollout

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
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
