package notify

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/golden"
)

// Webhooks and commands rely on the fields of an event.
func TestReleasedEvent(t *testing.T) {
	lines := golden.Fields("event", Event{})
	for _, kind := range []Kind{Failure, Recovery, Emergency} {
		lines = append(lines, "event.kind = "+string(kind))
	}
	golden.Check(t, "testdata/released-event.txt", lines)
}
