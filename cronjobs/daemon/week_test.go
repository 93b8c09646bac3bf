package daemon

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
)

// The week in which the clocks of Berlin skip an hour, on Sunday, March 29.
func TestScheduleOfAWeekWithAClockChange(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 27, 21, 30, 0, 0, berlin)
	for _, test := range []struct {
		spec   string
		jitter time.Duration
		want   string
	}{
		{"0 * * * *", 0, "27:2@22:00 28:24@00:00 29:23@00:00 30:24@00:00 31:24@00:00 01:24@00:00 02:24@00:00 03:24@00:00"},
		{"30 2 * * 0,1", 0, "29:1@03:00 30:1@02:30"},
		{"50 23 * * 5", 20 * time.Minute, "28:1@00:10"},
		{"@yearly", 0, ""},
	} {
		s, err := schedule.Parse(test.spec, berlin)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, day := range week(config.Job{Schedule: s}, s.Next(now).Add(test.jitter), now) {
			if day.Runs > 0 {
				got = append(got, fmt.Sprintf("%s:%d@%s", day.Date[8:], day.Runs, day.First.Format("15:04")))
			}
		}
		if got := strings.Join(got, " "); got != test.want {
			t.Errorf("%s: %s, want %s", test.spec, got, test.want)
		}
	}
}
