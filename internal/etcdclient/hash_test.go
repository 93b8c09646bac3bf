package etcdclient

import (
	"testing"
	"time"
)

// Measured with etcd 3.7 on two cores, db in memory: 0.3 to 0.4 s, 0.9 to 1.2 s, and 1.6 to 1.9 s.
func TestHashTime(t *testing.T) {
	for _, c := range []struct {
		mib, records int64
		want         time.Duration
		requested    bool
	}{
		{1350, 115_000, 774 * time.Millisecond, true},
		{256, 1_150_000, 1275 * time.Millisecond, false},
		{1450, 1_150_000, 1858 * time.Millisecond, false},
	} {
		is, isShort := HashPause(c.mib<<20, c.records)
		if is.Round(time.Millisecond) != c.want || isShort != c.requested {
			t.Errorf("%d MiB with %d records: %v, want %v", c.mib, c.records, is, c.want)
		}
	}
}
