package membership

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestNodeThatDiesWhileItJoinsIsRemovedAsANode(t *testing.T) {
	o := &Observation{
		Members: []Member{{Listed: Listed{ID: 1, Name: "cp1"}}, {Listed: Listed{ID: 2, Name: "cp2"}}},
		nodes:   []string{"cp1"}, changingNodes: []string{"cp2"},
	}
	expect.Contains(t, o.downRemedy(o.Member(2)), "etcdha member remove cp2 --ssh --control-plane --gone=cp2")
}
