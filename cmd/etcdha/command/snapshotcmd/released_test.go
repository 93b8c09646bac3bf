package snapshotcmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/testing/released"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// The output of -w json still has all released fields.
func TestReleasedJSON(t *testing.T) {
	released.Check(t, "testdata/released-json.txt", slices.Concat(
		released.Fields("snapshot diff", []kubernetes.Difference{}),
		released.Fields("snapshot inspect", kubernetes.Usage{}),
		released.Fields("snapshot list", []listed{}),
		released.Fields("snapshot list --history", []snapshot.Period{}),
		released.Fields("snapshot log", []kubernetes.Change{}),
		released.Fields("snapshot list", []unreadable{}),
		released.Fields("snapshot prune", planJSON{}),
		released.Fields("snapshot status", statusOutput{}),
		released.Fields("snapshot verify", console.ChecksOutput{}),
		released.Fields("snapshot save", saveResult{}),
		released.Fields("snapshot copy", copyResult{}),
	))
}
