package auditcmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Scripts rely on the fields of -w json.
func TestReleasedJSON(t *testing.T) {
	golden.Check(t, "testdata/released-json.txt", slices.Concat(
		golden.Fields("audit", auditJSON{}),
		golden.Fields("loadbalancer check", checkedFront{}),
		golden.Fields("topology", audit.Topology{}),
	))
}
