package observed

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Newest reads the backups that [status.JudgeNewest] needs. It reads only a few manifests, however many backups the store has.
func Newest(ctx context.Context, c *snapshot.Catalog, now time.Time) (status.Store, error) {
	seen := status.Store{Name: c.Store.String(), Read: now}
	withhold := func(id string, err error) {
		seen.Withheld = status.Withheld{ID: id, Err: err.Error(), Hint: fail.Hint(err), Since: now}
	}

	found, err := c.Find(ctx, snapshot.Search{Ref: snapshot.Latest, AnyLineage: true})
	hasNoMatch := errors.Is(err, fail.ErrUsage) && !errors.Is(err, snapshot.ErrMisdated)
	if err != nil && !hasNoMatch && found.Doubt == nil {
		return seen, err
	}

	if b := found.Backup; b != nil {
		trusted := Backup(b)
		if err := errors.Join(Prove(ctx, c, b, &trusted), CheckObjects(ctx, c, b, &trusted)); err != nil {
			return seen, err
		}
		seen.Backups = append(seen.Backups, trusted)

		if err := c.CheckReadable(ctx, b); err != nil && trusted.Rung > status.Failed {
			withhold(b.ID, err)
		}
	}

	if b := c.NewestSuspicious(found.Later()); b != nil {
		seen.Backups = append(seen.Backups, Backup(b))
	}
	if i := slices.IndexFunc(found.Passed, func(p snapshot.Passed) bool { return errors.Is(p.Reason, snapshot.ErrUnreadable) }); i >= 0 {
		withhold(found.Passed[i].Listing.ID, found.Passed[i].Reason)
	}
	return seen, ctx.Err()
}

// LastRun returns the last recorded run of a job, or nil. A CronJob records its runs, and a cron line with snapshot save does not.
func LastRun(ctx context.Context, c *snapshot.Catalog, job jobname.Name) (*status.Record, error) {
	all, err := c.JobRecords(ctx, string(job))
	all = slices.DeleteFunc(all, func(r snapshot.JobRecord) bool { return c.IsFuture(r.Slot) })
	if err != nil || len(all) == 0 {
		return nil, err
	}

	run := new(status.Record)
	err = c.ReadJobRecord(ctx, all[len(all)-1], run)
	if errors.Is(err, fail.ErrVerification) { // a damaged record says nothing about the backups
		return nil, nil
	}
	return run, err
}
