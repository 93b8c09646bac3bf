package cmdline

import (
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
)

// This file validates single flag values. A validator is the flag's Action, which runs before the command if the flag is set.

// NotEmpty refuses an empty value, which usually comes from an unset shell variable. The command would otherwise
// silently use a default.
func NotEmpty(flag string) func(*cli.Context, string) error {
	return func(_ *cli.Context, value string) error { return RefuseEmpty(flag, value) }
}

// NoneEmpty is [NotEmpty] for a flag that may be repeated.
func NoneEmpty(flag string) func(*cli.Context, []string) error {
	return func(_ *cli.Context, values []string) error { return RefuseEmpty(flag, values...) }
}

// RefuseEmpty returns a usage error if a value of the flag is blank.
func RefuseEmpty(flag string, values ...string) error {
	if slices.ContainsFunc(values, IsBlank) {
		return fail.WithHint(fail.Usagef("--%s: its value is empty", flag), "omit the flag if you do not need it")
	}
	return nil
}

// IsBlank reports whether a value is empty or has only white space.
func IsBlank(value string) bool { return strings.TrimSpace(value) == "" }

// OneOf refuses a value that is not in the list.
func OneOf(flag string, values ...string) func(*cli.Context, string) error {
	return func(_ *cli.Context, value string) error {
		if slices.Contains(values, value) {
			return nil
		}
		last := len(values) - 1
		return fail.Usagef("--%s %q: must be %s or %s", flag, value, strings.Join(values[:last], ", "), values[last])
	}
}

// Positive refuses a duration that is zero or negative.
func Positive(flag string) func(*cli.Context, time.Duration) error {
	return func(_ *cli.Context, value time.Duration) error {
		if value <= 0 {
			return fail.Usagef("--%s %s: expected a duration such as 5m", flag, value)
		}
		return nil
	}
}

// Time parses the value of a flag into a field.
func Time(flag string, field *time.Time) func(*cli.Context, string) error {
	return func(_ *cli.Context, value string) (err error) {
		*field, err = ParseTime(flag, value)
		return err
	}
}

// ParseTime parses the value of a flag; see [duration.ParseTime].
func ParseTime(flag, value string) (time.Time, error) {
	t, ok := duration.ParseTime(value, Now())
	if !ok {
		return t, fail.WithHint(fail.Usagef("--%s %q is not a time", flag, value),
			"for example --%s 2026-11-20T23:52:11Z (UTC), 2026-11-21T00:52:11+01:00 (with a time zone offset), or 15m (15 minutes ago)", flag)
	}
	return t, nil
}

// SplitLists splits comma-separated lists. It trims spaces, and drops empty values.
func SplitLists(lists ...string) []string {
	var all []string
	for _, list := range lists {
		for value := range strings.SplitSeq(list, ",") {
			value = strings.TrimSpace(value)
			if value != "" {
				all = append(all, value)
			}
		}
	}
	return all
}

// Env returns the names of a flag's environment variables, in order of precedence.
func Env(flag string) []string {
	name := strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
	return []string{"ETCDHA_" + name, "ETCDCTL_" + name}
}
