package setting

import (
	"time"

	"github.com/etcdha/etcdha/internal/duration"
)

// Defaults of [Retries] and [Timeout].
const (
	DefaultRetries = 5
	DefaultTimeout = time.Minute
)

// maxLock is the longest lock that S3 allows, 100 years. Azure allows more.
const maxLock = 36500 * duration.Day

// CAFile returns the "ca-file" setting. The daemon and the Helm chart depend on this name.
func CAFile(field *string) Setting {
	return Setting{Name: "ca-file", Usage: "PEM `FILE` of CAs to trust in addition to the system CAs", Want: "a file name",
		Value: Text(field, IsLine)}
}

// Proxy returns the "proxy" setting, which is the URL of an HTTP proxy.
func Proxy(field *string) Setting {
	return Setting{Name: "proxy", Usage: "`URL` of an HTTP proxy; if it needs a password, use HTTPS_PROXY instead",
		Want: "a URL such as http://proxy.example.com:3128, without credentials", Value: Text(field, IsServerURL)}
}

// LockFor returns the "lock-for" setting, which is how long new objects are locked.
func LockFor(field *time.Duration) Setting {
	return Setting{Name: "lock-for", Protects: true, Usage: "`TIME` for which an object is locked, such as 30d or 720h",
		Want: "a duration such as 30d or 720h (at most 100 years)", Value: durationValue(field, 0, time.Second, maxLock)}
}

// Retries returns the "retries" setting, which is the number of attempts per request, including the first.
func Retries(field *int) Setting {
	return Setting{Name: "retries", Usage: "`NUMBER` of attempts for each request", Want: "a number from 1 to 100",
		Value: intValue(field, DefaultRetries, 1, 100)}
}

// Timeout returns the "timeout" setting, which is how long a connection may stall.
func Timeout(field *time.Duration) Setting {
	return Setting{Name: "timeout", Usage: "close a connection that has stalled for this `TIME`, such as 1m",
		Want: "a duration from 1s to 1h", Value: durationValue(field, DefaultTimeout, time.Second, time.Hour)}
}

// RateLimit returns the "rate-limit" setting, which limits uploads in bytes per second.
func RateLimit(field *int64) Setting {
	return Setting{Name: "rate-limit", Usage: "upload limit in `BYTES` per second, such as 10MiB",
		Want: "a number of bytes such as 10MiB", Value: bytesValue(field)}
}
