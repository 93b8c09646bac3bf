package etcdflags

import (
	"strconv"
	"strings"
	"time"
)

// Flag holds the name of an etcd flag and, in Unset, its default value.
type Flag struct{ Name, Unset string }

// Quota is the flag that limits the size of the db. Any member that reaches its limit, even a learner, stops writes in
// the whole cluster.
const Quota = "quota-backend-bytes"

// DefaultQuota is etcd's default for [Quota], in bytes.
const DefaultQuota = 2 << 30

const defaultElection = 1000 // in milliseconds

// ElectionTimeout converts a value of --election-timeout to a duration. It returns etcd's default if the value is empty
// or invalid.
func ElectionTimeout(value string) time.Duration {
	milliseconds, err := strconv.Atoi(value)
	if err != nil {
		milliseconds = defaultElection
	}
	return time.Duration(milliseconds) * time.Millisecond
}

// Shared lists the flags that must be the same on all members, with the defaults of etcd 3.5 to 3.7 (see server/embed).
// If the members differ, the value in effect depends on which member is the leader or serves the client. The exception is
// [Quota], where the lowest value stops all writes.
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
	case "auto-compaction-retention": // a number without a unit means hours
		if d, err := time.ParseDuration(value); err == nil && d%time.Hour == 0 {
			return strconv.Itoa(int(d / time.Hour))
		}
	case "auth-token": // compare only the token type, because key file paths may differ between hosts
		value, _, _ = strings.Cut(value, ",")
	}
	return value
}

// With formats the flag as --name=value.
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
