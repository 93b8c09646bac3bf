package daemoncmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/released"
)

// The output of -w json still has all released fields.
func TestReleasedJSON(t *testing.T) {
	released.Check(t, "testdata/released-json.txt", slices.Concat(
		released.Fields("daemon check", checkedFile{}),
		released.Fields("status", []verdictJSON{}),
		released.Fields("daemon --once", onceResult{}),
	))
}
