package membercmd

import (
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/released"
	"github.com/etcdha/etcdha/membership"
)

// The output of -w json still has all released fields.
func TestReleasedJSON(t *testing.T) {
	released.Check(t, "testdata/released-json.txt", slices.Concat(
		released.Fields("alarm", etcdctlAlarms{}),
		released.Fields("endpoint hashkv", []endpointHashJSON{}),
		released.Fields("endpoint health", []endpointHealthJSON{}),
		released.Fields("endpoint status", []endpointStatusJSON{}),
		released.Fields("member", etcdctlMembers{}),
		released.Fields("member --dry-run", stepsJSON{}),
		released.Fields("member --on-step", membership.Event{}),
		released.Fields("member status", memberStatusJSON{}),
		released.Fields("member what-if", []simulatedStateJSON{}),
	))
}
