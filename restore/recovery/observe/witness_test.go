package observe

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/restore/source"
)

// A capture stores a segment in each period until its cluster stops. Each takes 3 seconds to reach the store.
func TestChangeLogShowsWhetherAClusterIsRunning(t *testing.T) {
	for name, c := range map[string]struct{ period, stops, clock, longest time.Duration }{
		"it serves":           {10 * time.Second, time.Hour, 0, 15 * time.Second},
		"it is idle":          {time.Minute, time.Hour, 0, 65 * time.Second},
		"its clock is behind": {10 * time.Second, time.Hour, -40 * time.Second, 25 * time.Second},
		"it has just stopped": {time.Second, -time.Second, 0, source.PulseGap + pollInterval},
		"it stopped long ago": {10 * time.Second, -2 * time.Minute, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			read := func(context.Context) (source.Pulse, error) {
				at := began.Add(min(time.Since(began)-3*time.Second, c.stops)).Truncate(c.period)
				return source.Pulse{Revision: at.Unix(), Time: at.Add(c.clock), Due: at.Add(c.clock + source.PulseGap)}, nil
			}
			watch := Watch{Read: read, Now: time.Now, Patience: source.PulseGap}
			if w := watch.Ask(t.Context()); w.Grows != (c.stops > 0) || time.Since(began) > c.longest {
				t.Errorf("%s: %+v after %s", name, w, time.Since(began))
			}
			// A daemon keeps asking, and its answer changes only when the cluster stops.
			for range time.Tick(10 * time.Second) {
				late := time.Since(began) - c.stops
				grows := watch.Ask(t.Context()).Grows
				if isDecided := late < 0 || late > source.PulseGap; isDecided && grows != (late < 0) {
					t.Fatalf("%s: %s after the stop, the log grows: %v", name, late, grows)
				}
				if late > 5*time.Minute {
					return
				}
			}
		})
	}
}

// A command begins its watch while it waits for the members. It does not wait for the stores again after that.
func TestWatchThatHasBegunEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads := 0
		read := func(context.Context) (source.Pulse, error) {
			reads++
			return source.Pulse{Revision: 5, Time: time.Unix(1, 0), Due: time.Now().Add(source.PulseGap)}, nil
		}

		watch := Watch{Read: read, Now: time.Now, Patience: 4 * time.Second}
		watch.Begin(t.Context())
		time.Sleep(5 * time.Second)
		if w := watch.Ask(t.Context()); w.Grows || reads != 2 {
			t.Errorf("got %+v after %d reads, want no growth after 2", w, reads)
		}
	})
}
