package page_test

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/status/statustest"
)

func TestCapture(t *testing.T) {
	for situation, want := range map[string]map[string]string{
		"captured": {"Capture": "up to date", "Would be lost": "1 second", "Every moment": "since 7 days ago 2026-07-24 02:23", "Holes": "none",
			"Can restore to": "1 second ago 2026-07-31 14:23 UTC, in s3, local; not encrypted"},
		"captured by another": {"Capture": "up to date", "Would be lost": "50 seconds or less as the store was 3 minutes ago"},
		"capture behind": {"Capture": "9 minutes behind why cannot store revisions 48212007 to 48212031: 503 Slow Down",
			"Would be lost": "9 minutes", "Every moment": "since 7 days ago 2026-07-24 02:23 to 2026-07-31 14:14",
			"Can restore to": "1 second ago 2026-07-31 14:23 UTC, in local; not encrypted"},
		"capture with a hole": {"Every moment": "since 8 hours ago 2026-07-31 05:54", "Holes": "46 minutes from 2026-07-31 05:08"},
		"capture refused":     {"Every moment": "–", "Holes": "–"},
	} {
		d := get(t, statustest.Fleet(statustest.In(situation, "production")), "/")
		got := d.table("The capture of every change, by store")[0]
		got["Can restore to"] = facts(d)["Can restore to"]
		for column, text := range want {
			if got[column] != text {
				t.Errorf("%s: %s is %q, want %q", situation, column, got[column], text)
			}
		}
	}
}

func TestLossIsNotUnderstated(t *testing.T) {
	c := statustest.In("capture behind", "production")
	c.Captures[0].Complete = c.Captures[0].Complete.Add(-time.Second)
	if got := get(t, statustest.Fleet(c), "/").table("The capture of every change, by store")[0]["Would be lost"]; got != "10 minutes" {
		t.Errorf("9 minutes and a second are shown as %q", got)
	}
}

func TestHoleIsOnTheTimeline(t *testing.T) {
	d := get(t, statustest.Fleet(statustest.In("capture with a hole", "production")), "/")
	if got := text(first(d.picture("s3: "),
		class("uncaptured"))); got != "a hole in the change log from 2026-07-31 05:08 to 2026-07-31 05:54 UTC" {
		t.Errorf("it is %q", got)
	}
}

func TestCaptureIsOffered(t *testing.T) {
	said := text(get(t, statustest.Fleet(statustest.Healthy("production")), "/").region("Every change"))
	for _, want := range []string{"capture: true", "moments: 7d", "one watch", "$20 a month"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is not in %q", want, said)
		}
	}
}
