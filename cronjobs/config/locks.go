package config

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/storage/kinds"
)

// LockFor returns for how long the URL of the store locks its objects, or 0.
func (s Store) LockFor() time.Duration {
	_, u, ok := kinds.Find(s.URL)
	if !ok {
		return 0
	}
	d, _ := schedule.ParseDuration(u.Query().Get("lock-for")) // 0 if it is not set
	return d
}

// checkLocks refuses extendLocks where a lock could end before the next prune.
func (r *reader) checkLocks(c *Cluster) {
	if !c.ExtendLocks || slices.ContainsFunc(c.Stores, func(s Store) bool { return strings.Contains(s.URL, Placeholder) }) {
		return
	}
	at := r.at(&c.ExtendLocks)
	locked := slices.DeleteFunc(slices.Clone(c.Stores), func(s Store) bool { return s.LockFor() == 0 })
	prune := slices.IndexFunc(c.Jobs, func(j Job) bool { return j.Name == jobname.Prune })
	switch {
	case len(locked) == 0:
		r.wrong(at, "none of the cluster's stores uses object locks", "add lock-mode and lock-for to the URL of a store")
	case prune < 0:
		r.wrong(at, "object locks cannot be extended, because the prune job has no schedule",
			`in the jobs section, add prune: {schedule: "30 5 * * *"}`)
	case slices.ContainsFunc(locked, func(s Store) bool { return s.LockFor() < 2*c.Jobs[prune].Schedule.Interval() }):
		r.wrong(at, "lock-for must be at least twice the interval between runs of the prune job",
			"raise lock-for, or prune more often")
	}
}
