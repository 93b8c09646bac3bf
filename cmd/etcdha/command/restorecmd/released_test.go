package restorecmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Scripts rely on the fields of -w json.
func TestReleasedJSON(t *testing.T) {
	golden.Check(t, "testdata/released-json.txt", slices.Concat(
		golden.Fields("restore salvage", salvageOutput{}),
		golden.Fields("restore", restoreResult{}),
		golden.Fields("restore check", checkResult{}),
	))
}
