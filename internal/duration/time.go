package duration

import (
	"regexp"
	"strings"
	"time"
)

// layouts are the formats in which etcdha prints times. A time without a zone is in UTC.
var layouts = []string{
	time.RFC3339, "20060102T150405Z",
	"2006-01-02 15:04:05Z07:00", "2006-01-02 15:04Z07:00", "2006-01-02 15:04:05 UTC", "2006-01-02 15:04 UTC", time.DateTime,
}

// ParseTime parses a time in any format that etcdha prints, or a relative time such as "15m" or "2 hours ago". Relative
// times are rejected if the now argument is zero.
func ParseTime(text string, now time.Time) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}

	ago, err := Parse(strings.TrimSuffix(text, " ago"))
	return now.Add(-ago), err == nil && !now.IsZero()
}

// inWords matches a duration such as "2 days" or "1.3 s".
var inWords = regexp.MustCompile(`^([0-9.]+) (week|day|hour|minute|min|second|s)s?$`)

// shorten abbreviates a duration in words, for example "2 days" to "2d". It returns any other text unchanged.
func shorten(text string) string {
	if m := inWords.FindStringSubmatch(text); m != nil {
		return m[1] + m[2][:1]
	}
	return text
}
