package schedule

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
)

// Doubt returns an error if a valid schedule probably does not do what its author intended. The error's hint suggests a
// corrected schedule. Cron and Kubernetes CronJobs also accept such misleading schedules.
func Doubt(spec string) error {
	fields := strings.Fields(spec)
	if strings.HasPrefix(spec, "@") || len(fields) < len(cronFields)-1 {
		return nil
	}

	if len(fields) == len(cronFields) {
		if err := checkExtraStar(fields); err != nil {
			return err
		}
		fields = fields[1:]
	}

	// Look for a step that does not divide the hour or the day evenly, such as */7 minutes.
	for i, unit := range []struct {
		name, of, letter string
		number           int
	}{{"minute", "each hour", "m", 60}, {"hour", "each day", "h", 24}} {
		step, err := strconv.Atoi(strings.TrimPrefix(fields[i], "*/"))
		isStep := err == nil && step >= 1 && strings.HasPrefix(fields[i], "*/")
		if !isStep || unit.number%step == 0 {
			continue
		}

		var at []string
		for k := 0; k < unit.number; k += step {
			at = append(at, strconv.Itoa(k))
		}
		return fail.WithHint(fmt.Errorf("%q means %s %s of %s, not every %d %ss", fields[i], english.PluralWord(len(at), unit.name, ""),
			english.WordSeries(at, "and"), unit.of, step, unit.name),
			`write "@every %d%s", or a step that divides %d`, step, unit.letter, unit.number)
	}
	return nil
}

// checkExtraStar returns an error if a six-field schedule looks like a five-field schedule with an extra trailing "*".
// This mistake turns a daily job into an hourly job.
func checkExtraStar(fields []string) error {
	six := strings.Join(fields, " ")
	five := strings.Join(fields[:len(fields)-1], " ")
	actual, err := Parse(six, time.UTC)
	intended, fiveErr := Parse(five, time.UTC)
	if err != nil || fiveErr != nil {
		return nil
	}
	if fields[1] == "*" || fields[2] != "*" || fields[5] != "*" {
		return nil
	}

	return fail.WithHint(fmt.Errorf("%q runs every %s, because it has six fields, so the first field means seconds, not minutes",
		six, duration.Format(actual.Interval())),
		"to run every %s, write %q; to keep the current interval, write %q",
		duration.Format(intended.Interval()), five, strings.Join(fields[1:], " "))
}
