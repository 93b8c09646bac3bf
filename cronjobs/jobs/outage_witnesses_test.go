package jobs

import (
	"testing"
	"time"
)

// If the daemon's look is long enough to see the next captured change, so is that of a command.
func TestACommandAwaitsTheNextCapturedChange(t *testing.T) {
	for interval := time.Second / 4; interval < witnessWait; interval += time.Second / 4 {
		if got := briefWitnessWait(interval); got <= interval {
			t.Errorf("with a capture every %s, a command looks for only %s", interval, got)
		}
	}
}
