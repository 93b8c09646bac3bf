package notify

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/released"
)

// Events have all released fields.
func TestReleasedEvent(t *testing.T) {
	offered := released.Fields("event", Event{})
	for _, kind := range []Kind{Failure, Recovery, Emergency} {
		offered = append(offered, "event.kind = "+string(kind))
	}
	released.Check(t, "testdata/released-event.txt", offered)
}
