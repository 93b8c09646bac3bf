package snapshotcmd

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/snapshot"
)

func TestAPeriodNeverEndsBeforeItBegins(t *testing.T) {
	began := time.Date(2026, 1, 2, 3, 4, 5, 250e6, time.UTC)
	for length, want := range map[time.Duration]string{
		0:               "2026-01-02T03:04:05.25Z 2026-01-02T03:04:05.25Z",
		time.Second / 2: "2026-01-02T03:04:05.25Z 2026-01-02T03:04:05.75Z",
		time.Second:     "2026-01-02T03:04:06Z 2026-01-02T03:04:06Z",
		time.Minute:     "2026-01-02T03:04:06Z 2026-01-02T03:05:05Z",
	} {
		if since, until := formatPeriod(snapshot.Period{Since: began, Until: began.Add(length)}); since+" "+until != want {
			t.Errorf("a period of %s: got %s %s, want %s", length, since, until, want)
		}
	}
}
