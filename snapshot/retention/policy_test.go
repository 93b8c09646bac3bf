package retention_test

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/retention"
)

func TestPolicies(t *testing.T) {
	utc := time.UTC
	tests := []struct {
		name   string
		policy retention.Policy
		want   string // the error, "" for none
	}{
		{"one rule is enough", retention.Policy{Last: 1, Location: utc}, ""},
		{"hours", retention.Policy{Hourly: 1, Location: utc}, ""},
		{"days", retention.Policy{Daily: 1, Location: utc}, ""},
		{"weeks", retention.Policy{Weekly: 1, Location: utc}, ""},
		{"months", retention.Policy{Monthly: 1, Location: utc}, ""},
		{"years", retention.Policy{Yearly: 1, Location: utc}, ""},
		{"a time", retention.Policy{Within: time.Hour, Location: utc}, ""},
		{"moments", retention.Policy{Moments: time.Hour, Location: utc}, ""},
		{"moments below zero", retention.Policy{Daily: 7, Moments: -time.Hour, Location: utc}, "moments: -1h0m0s is negative"},
		{"nothing", retention.Policy{}, "it has no rule: at least one count or duration must be above zero"},
		{"nothing but a zone", retention.Policy{Location: utc}, "it has no rule: at least one count or duration must be above zero"},
		{"no zone", retention.Policy{Daily: 7}, "it has no time zone"},
		{"below zero", retention.Policy{Daily: 7, Hourly: -1, Location: utc}, "hourly: -1 is negative"},
		{"a time below zero", retention.Policy{Daily: 7, Within: -time.Hour, Location: utc}, "within: -1h0m0s is negative"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got := ""
			if err := test.policy.Check(); err != nil {
				got = err.Error()
			}
			if got != test.want {
				t.Errorf("%q, want %q", got, test.want)
			}
			// A plan also refuses an invalid policy that was not checked.
			b := retention.Backup{ID: "a", Started: time.Unix(1, 0), Verified: retention.Passed}
			older := retention.Backup{ID: "b", Started: time.Unix(0, 0)}
			plan := retention.Plan([]retention.Backup{b, older}, test.policy, time.Unix(9, 0))
			if test.want != "" {
				if !plan[1].Keep {
					t.Fatalf("got the plan %+v, want the older backup to be kept", plan)
				}
				expect.Equal(t, "reason to keep the older backup", plan[1].Reasons[0], "no policy: "+test.want)
			}
		})
	}
}

func TestDurations(t *testing.T) {
	const form = ": use weeks, days and hours, as in 2w, 14d or 1d12h; months and years are not supported, because their length varies"
	tests := []struct {
		text string
		want time.Duration
		err  string
	}{
		{"36h", 36 * time.Hour, ""},
		{"14d", 14 * 24 * time.Hour, ""},
		{"2w", 14 * 24 * time.Hour, ""},
		{"1d12h", 36 * time.Hour, ""},
		{"1w1d1h", (8*24 + 1) * time.Hour, ""},
		{"007d", 7 * 24 * time.Hour, ""},
		{"0h", 0, ""},
		{"2562047h", 2562047 * time.Hour, ""}, // the longest possible Duration
		{"2562048h", 0, `duration "2562048h" is too long`},
		{"15250w2d", 0, `duration "15250w2d" is too long`},
		{"99999999999999999999d", 0, `duration "99999999999999999999d" is too long`},
		{"", 0, `duration ""` + form},
		{"14", 0, `duration "14"` + form},
		{"d", 0, `duration "d"` + form},
		{"6m", 0, `duration "6m"` + form}, // ambiguous: minutes or months
		{"1y", 0, `duration "1y"` + form},
		{"30s", 0, `duration "30s"` + form},
		{"12h1d", 0, `duration "12h1d"` + form},
		{"1d1d", 0, `duration "1d1d"` + form},
		{"-1d", 0, `duration "-1d"` + form},
		{"+1d", 0, `duration "+1d"` + form},
		{"1.5d", 0, `duration "1.5d"` + form},
		{"1d 12h", 0, `duration "1d 12h"` + form},
		{"1D", 0, `duration "1D"` + form},
		{"1d12", 0, `duration "1d12"` + form},
		{"٣d", 0, `duration "٣d"` + form},
	}
	for _, test := range tests {
		got, err := retention.ParseDuration(test.text)
		text := ""
		if err != nil {
			text = err.Error()
		}
		if got != test.want || text != test.err {
			t.Errorf("%q is %v, error %q; want %v, error %q", test.text, got, text, test.want, test.err)
		}
	}
}

// A duration is printed in a form that can be typed.
func TestDurationText(t *testing.T) {
	for within, want := range map[time.Duration]string{
		36 * time.Hour:      "within 1d12h",
		14 * 24 * time.Hour: "within 14d",
		5 * time.Hour:       "within 5h",
		90 * time.Minute:    "within 1h30m",
	} {
		b := retention.Backup{ID: "a", Started: time.Unix(0, 0)}
		plan := retention.Plan([]retention.Backup{b}, retention.Policy{Within: within, Location: time.UTC}, time.Unix(0, 0))
		if got := plan[0].Reasons[len(plan[0].Reasons)-1]; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func FuzzParseDuration(f *testing.F) {
	for _, s := range []string{"2w", "1d12h", "6m", "", "99999999w", "w1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		d, err := retention.ParseDuration(s)
		if err != nil && d != 0 {
			t.Errorf("%q: got %v with the error %v, want 0", s, d, err)
		}
		if d < 0 || d%time.Hour != 0 {
			t.Errorf("%q: got %v, want zero or more whole hours", s, d)
		}
	})
}
