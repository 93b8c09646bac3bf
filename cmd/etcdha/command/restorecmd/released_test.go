package restorecmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/released"
)

// The output of -w json still has all released fields.
func TestReleasedJSON(t *testing.T) {
	released.Check(t, "testdata/released-json.txt", slices.Concat(
		released.Fields("restore salvage", salvageOutput{}),
		released.Fields("restore", restoreResult{}),
		released.Fields("restore check", checkResult{}),
	))
}
