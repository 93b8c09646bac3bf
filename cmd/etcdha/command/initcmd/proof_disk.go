package initcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage/kinds"
)

// reportDiskSpace estimates the space that the retained backups will use, for each store on etcd's disk. Stores that
// fail are skipped.
func (p proof) reportDiskSpace(ctx context.Context, service *daemon.Service) {
	for _, c := range service.File().Clusters {
		checks, _ := jobs.AskStores(ctx, c, service.Jobs, func(ctx context.Context, name string, in *snapshot.Catalog) ([]snapshot.Check, error) {
			if !kinds.IsDirectory(in.Store.String()) {
				return nil, nil
			}

			_, place, _ := kinds.Find(in.Store.String())
			disk, err := diskspace.Of(place.Path)
			if err != nil || !disk.HasEtcd {
				return nil, err
			}

			found, err := in.Find(ctx, snapshot.Search{Ref: snapshot.Latest, AnyLineage: true})
			if found.Backup == nil {
				return nil, err
			}

			// The backups that keepAllBefore protects are never pruned, so they make no room for new ones.
			listed, err := in.Index(ctx)
			listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool {
				began, _ := l.Began()
				return began.Before(c.KeepIn(name).AllBefore)
			})
			return []snapshot.Check{diskSpaceCheck(c, name, disk, len(listed), found.Backup.Stored.Size)}, err
		})

		for _, check := range slices.Concat(checks...) {
			p.report(check)
		}
	}
}

// diskSpaceCheck checks whether the retained backups will fit on a disk. The store has count backups, and the newest
// has size bytes.
func diskSpaceCheck(c config.Cluster, store string, disk diskspace.Disk, count int, size int64) snapshot.Check {
	check := snapshot.Check{Name: "disk", Verdict: snapshot.NotComparable}
	if !c.Has(jobname.Prune) {
		check.Detail = "warning: " + disk.Dir + " shares etcd's disk, and no job prunes it"
		return check
	}

	most := mostBackups(c, store, cmdline.Now())
	free := max(disk.Free-disk.Reserve, 0)
	changes := ""
	if slices.Contains(c.Capture, store) {
		changes = " plus the captured changes"
	}
	check.Detail = fmt.Sprintf("%s shares etcd's disk: the retention keeps up to %d backups, about %s%s; there is room for %s more",
		disk.Dir, most, console.Size(int64(most)*size), changes, console.Size(free))

	if int64(most-count)*size > free {
		check.Detail = "warning: " + check.Detail + ". Keep fewer backups, or use another disk"
		return check
	}

	check.Verdict = snapshot.Match
	return check
}

// mostBackups returns an upper bound for the number of backups that a store holds just before old backups are pruned. It
// counts one series of backups (lineage), and assumes that each retention rule keeps different backups.
func mostBackups(c config.Cluster, store string, now time.Time) int {
	keep := c.KeepIn(store)
	most := keep.Last + keep.Hourly + keep.Daily + keep.Weekly + keep.Monthly + keep.Yearly
	period := max(keep.Within, keep.Moments)
	// If the store has a change log, that log and two backups cover the whole period keep.Moments.
	if slices.Contains(c.Capture, store) {
		most += 2
		period = keep.Within
	}

	for _, job := range c.Jobs {
		if job.Name == jobname.Prune {
			next := job.Schedule.Next(now)
			period += job.Schedule.Next(next).Sub(next)
		}
	}

	for _, job := range c.Jobs {
		if job.Name == jobname.Snapshot {
			most += job.Schedule.Between(now, now.Add(period), cronjobs.MaxMissed)
		}
	}
	return most
}
