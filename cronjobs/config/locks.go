package config

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage/kinds"
)

// LockFor returns the object lock duration from the lock-for parameter of the store's URL, or 0 if it is not set.
func (s Store) LockFor() time.Duration {
	_, u, ok := kinds.Find(s.URL)
	if !ok {
		return 0
	}

	d, _ := schedule.ParseDuration(u.Query().Get("lock-for")) // 0 if the parameter is missing
	return d
}

// checkLocks validates the extendLocks setting. A store must use object locks, and the prune job must run often enough
// to renew the locks before they expire.
func (r *reader) checkLocks(c *Cluster) {
	if !c.ExtendLocks || slices.ContainsFunc(c.Stores, func(s Store) bool { return strings.Contains(s.URL, Placeholder) }) {
		return
	}

	at := r.valueOf(&c.ExtendLocks)
	locked := slices.DeleteFunc(slices.Clone(c.Stores), func(s Store) bool { return s.LockFor() == 0 })
	prune := slices.IndexFunc(c.Jobs, func(j Job) bool { return j.Name == jobname.Prune })

	switch {
	case len(locked) == 0:
		r.reject(at, "none of the cluster's stores uses object locks", "add lock-mode and lock-for to the URL of a store")
	case prune < 0:
		r.reject(at, "object locks cannot be extended, because the prune job has no schedule",
			`in the jobs section, add prune: {schedule: "30 5 * * *"}`)
	case slices.ContainsFunc(locked, func(s Store) bool { return s.LockFor() < 2*c.Jobs[prune].Schedule.Interval() }):
		r.reject(at, "lock-for must be at least twice the interval between runs of the prune job",
			"raise lock-for, or prune more often")
	}
}
