package snapshot

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestOnlyAnExplainedLineageCountsAsReplaced(t *testing.T) {
	const node, otherNode, loopback = "https://10.0.0.1:2379", "https://10.0.0.2:2379", "https://127.0.0.1:2379"
	const named = "https://cp1:2379"
	manifest := func(lineage string, day int, revision int64, host string, urls ...string) *Manifest {
		return &Manifest{
			Cluster: ClusterRef{Lineage: lineage}, Revision: revision, Started: time.Unix(0, 0).Add(time.Duration(day) * duration.Day),
			Origin: &Origin{Host: host, ClientURLs: map[string][]string{lineage: urls}},
		}
	}
	old, oldOnLoopback := manifest("a", 0, 10, "cp1", node), manifest("a", 0, 10, "cp1", loopback)
	rival := manifest("b", 1, 2*minBump, "cp1", node)
	rival.Origin.Rivals = []string{"a"}

	for _, c := range []struct {
		name           string
		earlier, later *Manifest
		want           bool
	}{
		{"restored in place", old, manifest("b", 1, 2*minBump, "cp1", node), true},
		{"bootstrapped again", old, manifest("b", 1, 20, "cp1", node), false},
		{"restored on another host", old, manifest("b", 1, 2*minBump, "cp2", otherNode), false},
		{"the same, a month later", old, manifest("b", 31, 2*minBump, "cp2", otherNode), true},
		{"restored in place on loopback", oldOnLoopback, manifest("b", 1, 2*minBump, "cp1", loopback), true},
		{"restored on another host's loopback", oldOnLoopback, manifest("b", 1, 2*minBump, "laptop", loopback), false},
		{"restored on a clone with the same host name", manifest("a", 0, 10, "cp1", node, named),
			manifest("b", 1, 2*minBump, "cp1", otherNode, named), false},
		{"both have run at the same time", old, rival, false},
	} {
		expect.Equal(t, c.name, c.later.HasReplaced(c.earlier), c.want)
	}
}
