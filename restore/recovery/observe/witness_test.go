package observe

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/restore/source"
)

// A capture stores a segment in each period until its cluster stops. Each takes 3 seconds to reach the store.
func TestTheLogShowsWhetherAClusterLives(t *testing.T) {
	for name, c := range map[string]struct{ period, stops, clock, longest time.Duration }{
		"it serves":           {10 * time.Second, time.Hour, 0, 15 * time.Second},
		"it is idle":          {time.Minute, time.Hour, 0, 65 * time.Second},
		"its clock is behind": {10 * time.Second, time.Hour, -40 * time.Second, 25 * time.Second},
		"it has just stopped": {time.Second, -time.Second, 0, pulseGap + pulsePause},
		"it stopped long ago": {10 * time.Second, -2 * time.Minute, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			read := func() (source.Pulse, error) {
				at := began.Add(min(time.Since(began)-3*time.Second, c.stops)).Truncate(c.period)
				return source.Pulse{Revision: at.Unix(), Time: at.Add(c.clock), IsCaptured: true}, nil
			}
			if w := Witnesses(t.Context(), "", read, time.Now); w.Grows != (c.stops > 0) || time.Since(began) > c.longest {
				t.Errorf("%s: %+v after %s", name, w, time.Since(began))
			}
		})
	}
}
