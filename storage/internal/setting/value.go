package setting

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/duration"
)

// Value converts a setting's field to and from text.
type Value struct {
	Get func() string     // returns "" for the default
	Set func(string) bool // returns false for an invalid value
}

// Text returns a Value for a string field. The function valid decides which strings are accepted.
func Text[T ~string](field *T, valid func(string) bool) Value {
	return Value{
		Get: func() string { return string(*field) },
		Set: func(v string) bool { *field = T(v); return valid(v) },
	}
}

// Toggle returns a Value for a boolean field that is false by default.
func Toggle(field *bool) Value {
	return Value{
		Get: func() string {
			if !*field {
				return ""
			}
			return "true"
		},
		Set: func(v string) (ok bool) {
			on, err := strconv.ParseBool(v)
			*field = on
			return err == nil
		},
	}
}

func intValue(field *int, byDefault, least, most int) Value {
	return omitDefault(Value{
		Get: func() string { return strconv.Itoa(*field) },
		Set: func(v string) bool {
			n, err := strconv.Atoi(v)
			*field = n
			return err == nil && n >= least && n <= most
		},
	}, strconv.Itoa(byDefault))
}

func durationValue(field *time.Duration, byDefault, least, most time.Duration) Value {
	return omitDefault(Value{
		Get: func() string { return duration.Format(*field) },
		Set: func(v string) bool {
			d, err := duration.Parse(v)
			*field = d
			return err == nil && *field >= least && *field <= most
		},
	}, duration.Format(byDefault))
}

func bytesValue(field *int64) Value {
	return omitDefault(Value{
		Get: func() string { return strconv.FormatInt(*field, 10) },
		Set: func(v string) bool {
			n, err := humanize.ParseBytes(v)
			if err != nil || n > math.MaxInt64 {
				return false
			}
			*field = int64(n)
			return true
		},
	}, "0")
}

// omitDefault wraps v so that Get returns "" for the default value.
func omitDefault(v Value, byDefault string) Value {
	get := v.Get
	v.Get = func() string {
		if text := get(); text != byDefault {
			return text
		}
		return ""
	}
	return v
}

// OneOf returns a validation function that accepts only the given values.
func OneOf[T ~string](values ...T) func(string) bool {
	return func(v string) bool { return slices.Contains(values, T(v)) }
}

// IsLine reports whether v is a single line without leading or trailing spaces.
func IsLine(v string) bool {
	return strings.TrimSpace(v) == v && !strings.ContainsFunc(v, unicode.IsControl)
}

// IsServerURL reports whether v is the URL of a server, without credentials, query or fragment.
func IsServerURL(v string) bool {
	u, err := url.Parse(v)
	if err != nil || !IsLine(v) {
		return false
	}

	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	hasQuery := u.RawQuery != "" || u.ForceQuery
	hasExtras := u.User != nil || hasQuery || u.Fragment != ""
	return isHTTP && u.Hostname() != "" && !hasExtras
}
