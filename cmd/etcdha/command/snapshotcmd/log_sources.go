package snapshotcmd

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// logReader feeds the selected snapshots and captured changes into a [kubernetes.Log].
type logReader struct {
	*logOptions
	*cmdline.Call
	log     *kubernetes.Log
	since   time.Time
	reached snapshot.Period // most recently read period
}

// read adds the changes from one source: the snapshot named by from, the running cluster, or everything in the store
// since --since.
func (r *logReader) read(ctx context.Context, from string) (err error) {
	hasMoment := r.moment.IsGiven(r.Call)
	meansStore := (from == "" || from == source.Now) && len(r.db.Source.Store.URLs.Value()) > 0

	var src *source.Source
	switch {
	case hasMoment && r.db.Now:
		return fail.Usagef("--now shows the latest changes: omit --at and --rev")
	case hasMoment:
		src, err = r.moment.Open(ctx, r.Call, &r.db.Source, from)
	case r.db.Now || option.IsDir(from):
		in, err := r.db.Open(ctx, r.Call, from, new(option.State))
		if err != nil {
			return err
		}
		return r.addDB(ctx, in, math.MaxInt64)
	case meansStore && !r.since.IsZero():
		return r.readStore(ctx)
	default:
		src, err = r.db.Find(ctx, r.Call, from, new(option.State))
	}
	if err != nil {
		return err
	}

	if from == "" && src.IsBackup() {
		logEnd(r.Call, src.Backup, r.since)
	}
	return r.addSnapshot(ctx, src, math.MaxInt64)
}

func (r *logReader) readStore(ctx context.Context) error {
	now, err := r.db.Source.Choose(ctx, r.Call, source.Query{Ref: source.Now, Tolerant: true})
	if err != nil {
		return err
	}

	r.logEarlierLineage(ctx, now)

	catalog := now.Catalog
	history := now.History
	backups, unreadable, err := catalog.ResolveSince(ctx, r.since, r.db.Source.Live(r.Call))
	for _, p := range unreadable {
		r.Log.Warn("a backup cannot be read, so its changes may be missing from the list", "id", p.ID, "error", p.Err)
	}
	if err != nil {
		return err
	}

	var spans []changelog.Span
	if history != nil {
		spans = history.Spans(r.since)
		option.WarnOfFork(r.Call, now)
	}
	if len(backups)+len(spans) == 0 {
		if history != nil && len(history.Periods()) > 0 {
			r.Log.Warn("the store has no changes after the --since time", "end", option.InUTC(history.Complete()))
			return nil
		}
		backups = append(backups, now.Backup)
	}

	return r.addInOrder(ctx, catalog, backups, history, spans)
}

// logEarlierLineage says how to list the changes from before a restore, if --since reaches back that far.
func (r *logReader) logEarlierLineage(ctx context.Context, now *source.Choice) {
	listed, err := now.Catalog.Index(ctx)
	precedesSince := func(l snapshot.Listing) bool {
		began, ok := l.Began()
		return ok && l.Lineage == now.Backup.Cluster.Lineage && began.Before(r.since)
	}
	if err != nil || slices.ContainsFunc(listed, precedesSince) {
		return // the caller reports an error of the store
	}

	earlier := now.OtherLineage(ctx)
	if earlier != nil && earlier.Started.Before(now.Backup.Started) {
		r.Log.Info("the list omits the changes from before the cluster was restored or created again",
			"hint", "to list them, add --cluster "+earlier.Cluster.Name+"/"+earlier.Cluster.Lineage)
	}
}

// addInOrder adds the changes in the given spans of the change log. It reads the changes in the gaps between the spans
// from the backups.
func (r *logReader) addInOrder(
	ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup, h *replay.History, spans []changelog.Span,
) error {
	for _, s := range spans {
		if s.Since.After(r.since) {
			if err := r.addBackups(ctx, catalog, backups, s.First-1); err != nil {
				return err
			}
		}
		r.advance(snapshot.Period{First: s.First - 1, Last: s.Last, Since: s.Since, Until: s.Until})
		if err := r.addSpan(ctx, h, s); err != nil {
			return err
		}
	}

	if n := len(backups); n > 0 && backups[n-1].Period().Last > r.reached.Last {
		logEnd(r.Call, backups[n-1], r.since)
	}
	return r.addBackups(ctx, catalog, backups, math.MaxInt64)
}

// lookBack is how far before --since the change log is read, to find deletions that were already in progress.
const lookBack = 10 * time.Minute

func (r *logReader) addSpan(ctx context.Context, h *replay.History, s changelog.Span) error {
	if s.Damage != nil {
		r.Log.Warn("the change log is damaged", "error", s.Damage)
	}

	before := r.log.Revision()
	err := h.ForEachChange(ctx, s, r.since.Add(-lookBack), r.log.Add)
	if err != nil && r.log.Revision() == before { // the older changes may be encrypted to other keys
		return h.ForEachChange(ctx, s, r.since, r.log.Add)
	}
	return err
}

// addBackups reads the changes in the given backups and adds them to r.log. It skips revisions that were already read, and
// stops after revision until.
func (r *logReader) addBackups(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup, until int64) error {
	for _, b := range backups {
		p := b.Period()
		p.Last = min(p.Last, until)
		if p.Last <= r.reached.Last || p.First >= until {
			continue
		}

		own := *catalog // this copy of the catalog shares the private keys, so a passphrase is asked for only once
		own.Progress = r.Progress("fetch")
		r.advance(p)

		err := r.addSnapshot(ctx, source.FromBackup(&own, b, cmdline.Now), until)
		// If the change log continues after this backup, only warn, because those later changes can still be listed.
		if errors.Is(err, fail.ErrUsage) && until < math.MaxInt64 {
			r.Log.Warn("cannot read the history in a backup, so its changes may be missing from the list", "id", b.ID, "error", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// advance moves on to the next period, and warns of a gap before it.
func (r *logReader) advance(next snapshot.Period) {
	if r.reached.Last > 0 && next.First > r.reached.Last {
		r.Log.Warn("the list has a gap: no backup contains the changes in this period", "from", option.InUTC(r.reached.Until), "to",
			option.InUTC(next.Since))
	}
	r.reached = next
}

func (r *logReader) addSnapshot(ctx context.Context, src *source.Source, until int64) error {
	in, err := r.db.OpenHistory(ctx, r.Call, src)
	if err != nil {
		return err
	}
	return r.addDB(ctx, in, until)
}

// addDB adds the history in a db to the log, and closes the db.
func (r *logReader) addDB(ctx context.Context, in *option.OpenDB, until int64) error {
	defer in.Close()

	isFirst := r.log.Revision() == 0
	extent, err := r.log.AddDB(ctx, in.DB, until)
	if err == nil && isFirst && !r.since.IsZero() {
		warnOfMissing(r.Call, extent, r.since)
	}
	return err
}

// warnOfMissing warns if a snapshot's history does not cover the time of --since.
func warnOfMissing(c *cmdline.Call, changes kubernetes.Extent, since time.Time) {
	if since.After(changes.Last.Add(option.LeaseGap)) {
		c.Log.Warn("the snapshot's history ends before the --since time", "end", option.InUTC(changes.Last))
	}
	if changes.Compacted && changes.First.After(since.Add(leaseRenewal)) {
		c.Log.Warn("the snapshot's history begins after --since, so earlier changes are not listed", "from", option.InUTC(since),
			"to", option.InUTC(changes.First))
	}
}

// leaseRenewal is how often a kubelet renews its Lease. The earliest timestamp found in etcd's history can therefore be this
// much later than the earliest change.
const leaseRenewal = 10 * time.Second

// logEnd logs that the list ends with the newest backup, and lacks later changes.
func logEnd(c *cmdline.Call, newest *snapshot.Backup, since time.Time) {
	if newest.Started.Before(since) {
		c.Log.Warn("no backup has been taken since the --since time; for the latest changes, use --now", "since", option.InUTC(since),
			"newest", newest.ID)
		return
	}

	attributes := []any{"id", newest.ID}
	if since.IsZero() {
		attributes = append(attributes, "hint", "to search older backups too, use --since")
	}
	c.Log.Info("the list ends with the newest backup; for later changes, use --now", attributes...)
}
