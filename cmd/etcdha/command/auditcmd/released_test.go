package auditcmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/internal/testing/released"
)

// The output of -w json still has all released fields.
func TestReleasedJSON(t *testing.T) {
	released.Check(t, "testdata/released-json.txt", slices.Concat(
		released.Fields("audit", auditJSON{}),
		released.Fields("loadbalancer check", checkedFront{}),
		released.Fields("topology", audit.Topology{}),
	))
}
