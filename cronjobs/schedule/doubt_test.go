package schedule_test

import (
	"testing"

	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/fail"
)

// Cron accepts schedules that do not mean what they seem to say. Each doubt has a hint with the schedule that does.
func TestMisleadingSchedulesGetAHint(t *testing.T) {
	for spec, want := range map[string]string{
		"*/90 * * * *": `"*/90" means minute 0 of each hour, not every 90 minutes; write "@every 90m", or a step that divides 60`,
		"*/45 * * * *": `"*/45" means minutes 0 and 45 of each hour, not every 45 minutes; write "@every 45m", or a step that divides 60`,
		"0 */36 * * *": `"*/36" means hour 0 of each day, not every 36 hours; write "@every 36h", or a step that divides 24`,
		"0 2 * * * *": `"0 2 * * * *" runs every 1h, because it has six fields, so the first field means seconds, not minutes; ` +
			`to run every 1d, write "0 2 * * *"; to keep the current interval, write "2 * * * *"`,
		"0 2 * * 1 *": `"0 2 * * 1 *" runs every 1h, because it has six fields, so the first field means seconds, not minutes; ` +
			`to run every 7d, write "0 2 * * 1"; to keep the current interval, write "2 * * 1 *"`,
		"0 */6 * * * *": `"0 */6 * * * *" runs every 6m, because it has six fields, so the first field means seconds, not minutes; ` +
			`to run every 6h, write "0 */6 * * *"; to keep the current interval, write "*/6 * * * *"`,

		"*/15 * * * *": "", "0 */6 * * *": "", "0 0 */2 * *": "", "0 * * * *": "", "30 2 * * 0": "", "@every 90m": "", "@daily": "",
		"0 30 2 * * *": "", "0 0 2 * * *": "", "10 * * * * *": "", "0 30 * * * *": "", "*/10 * * * * *": "",
	} {
		parse(t, spec, "UTC")
		got := ""
		if err := schedule.Doubt(spec); err != nil {
			got = err.Error() + "; " + fail.Hint(err).Text
		}
		if got != want {
			t.Errorf("%s\ngot  %s\nwant %s", spec, got, want)
		}
	}
}
