package snapshotcmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/testing/golden"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// Scripts rely on the fields of -w json.
func TestReleasedJSON(t *testing.T) {
	golden.Check(t, "testdata/released-json.txt", slices.Concat(
		golden.Fields("snapshot diff", []kubernetes.Difference{}),
		golden.Fields("snapshot inspect", kubernetes.Usage{}),
		golden.Fields("snapshot list", []listed{}),
		golden.Fields("snapshot list --history", []snapshot.Period{}),
		golden.Fields("snapshot log", []kubernetes.Change{}),
		golden.Fields("snapshot list", []unreadable{}),
		golden.Fields("snapshot prune", planJSON{}),
		golden.Fields("snapshot status", statusOutput{}),
		golden.Fields("snapshot verify", console.ChecksOutput{}),
		golden.Fields("snapshot save", saveResult{}),
		golden.Fields("snapshot copy", copyResult{}),
	))
}
