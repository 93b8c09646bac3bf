package daemoncmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Scripts rely on the fields of -w json.
func TestReleasedJSON(t *testing.T) {
	golden.Check(t, "testdata/released-json.txt", slices.Concat(
		golden.Fields("daemon check", checkedFile{}),
		golden.Fields("status", []verdictJSON{}),
		golden.Fields("daemon --once", onceResult{}),
	))
}
