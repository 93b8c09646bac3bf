package etcdflags

import (
	"strconv"
	"strings"
	"time"
)

// Flag is a flag of etcd with its default.
type Flag struct{ Name, Unset string }

// Quota is the size of the db at which a member stops the writes of the whole cluster, even if it is a learner.
const Quota = "quota-backend-bytes"

// DefaultQuota is in bytes.
const DefaultQuota = 2 << 30

const defaultElection = 1000 // milliseconds

// ElectionTimeout returns the duration for a value of --election-timeout, or etcd's default if that is empty or invalid.
func ElectionTimeout(value string) time.Duration {
	milliseconds, err := strconv.Atoi(value)
	if err != nil {
		milliseconds = defaultElection
	}
	return time.Duration(milliseconds) * time.Millisecond
}

// Shared has the flags that have to be the same on all members, with the defaults of etcd 3.5 to 3.7 (server/embed). All but
// the quota take effect on the member that leads, or that a client uses.
var Shared = []Flag{
	{Quota, strconv.FormatInt(DefaultQuota, 10)},
	{"heartbeat-interval", "100"},
	{"election-timeout", strconv.Itoa(defaultElection)},
	{"auto-compaction-mode", "periodic"},
	{"auto-compaction-retention", "0"},
	{"max-request-bytes", "1572864"},
	{"max-txn-ops", "128"},
	{"auth-token", "simple"},
}

// Same reports whether two values of the flag mean the same to etcd.
func (f Flag) Same(a, b string) bool { return f.canonical(a) == f.canonical(b) }

func (f Flag) canonical(value string) string {
	switch f.Name {
	case Quota:
		if value == "0" {
			return f.Unset
		}
	case "auto-compaction-retention": // a number means hours
		if d, err := time.ParseDuration(value); err == nil && d%time.Hour == 0 {
			return strconv.Itoa(int(d / time.Hour))
		}
	case "auth-token": // its files can have other names on each host
		value, _, _ = strings.Cut(value, ",")
	}
	return value
}

// With returns the flag with a value.
func (f Flag) With(value string) string { return "--" + f.Name + "=" + value }

// SharedIn returns the shared flags on a command line that differ from etcd's defaults.
func SharedIn(args []string) (flags []string) {
	for _, f := range Shared {
		if value, set := Value(args, f.Name); set && !f.Same(value, f.Unset) {
			flags = append(flags, f.With(value))
		}
	}
	return flags
}
