package membercmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/golden"
	"github.com/etcdha/etcdha/membership"
)

// Scripts rely on the fields of -w json.
func TestReleasedJSON(t *testing.T) {
	golden.Check(t, "testdata/released-json.txt", slices.Concat(
		golden.Fields("alarm", etcdctlAlarms{}),
		golden.Fields("endpoint hashkv", []endpointHashJSON{}),
		golden.Fields("endpoint health", []endpointHealthJSON{}),
		golden.Fields("endpoint status", []endpointStatusJSON{}),
		golden.Fields("member", etcdctlMembers{}),
		golden.Fields("member --dry-run", stepsJSON{}),
		golden.Fields("member --on-step", membership.Event{}),
		golden.Fields("member status", memberStatusJSON{}),
		golden.Fields("member what-if", []simulatedStateJSON{}),
	))
}
