package duration

import (
	"testing"
	"time"
)

func TestParseTimeAcceptsPrintedFormats(t *testing.T) {
	want := time.Date(2026, 11, 20, 23, 52, 0, 0, time.UTC)
	now := want.Add(2 * Day)
	for _, text := range []string{
		"2026-11-21T00:52:00+01:00", "20261120T235200Z", "2026-11-20 23:52Z", "2026-11-20 23:52:00 UTC",
		"2026-11-20 23:52:00", "2d", "48h0m0s", "2 days ago", "172800.0 s",
	} {
		if got, ok := ParseTime(text, now); !ok || !got.Equal(want) {
			t.Errorf("%q is %s, %t", text, got, ok)
		}
	}
	for _, text := range []string{"", "yesterday", "2026-11-20", "2 months", "-5m", "2026-11-20 23:52:00 CET"} {
		if got, ok := ParseTime(text, now); ok {
			t.Errorf("%q is %s", text, got)
		}
	}
}
