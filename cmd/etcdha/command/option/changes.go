package option

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// OpenStores opens all stores on the first call, and returns them.
func (o *Source) OpenStores(ctx context.Context, c *cmdline.Call) (_ *source.Stores, err error) {
	if o.Stores == nil {
		o.Stores, err = o.Store.OpenAll(ctx, c, 0)
		if err != nil {
			return nil, err
		}
		for _, s := range o.Stores.Open {
			s.Catalog.Connect = o.Connector(c)
		}
	}
	return o.Stores, err
}

// Choose selects the backup or moment that matches q across all stores, and warns about any candidates that were skipped.
func (o *Source) Choose(ctx context.Context, c *cmdline.Call, q source.Query) (*source.Choice, error) {
	stores, err := o.OpenStores(ctx, c)
	if err != nil {
		return nil, err
	}

	// The policy may run a second query, and a cluster that is down takes long to fail.
	live := sync.OnceValue(func() *pb.StatusResponse { return o.Live(c)(ctx) })
	q.Live = func(context.Context) *pb.StatusResponse { return live() }
	if o.Standby != nil {
		q.Standby = o.Standby.Lineage
	}
	choice, err := stores.Choose(ctx, q)
	if err != nil {
		return nil, o.Store.WithNearby(ctx, c, err, stores.Open...)
	}

	if err := o.checkChoice(ctx, c, q, choice); err != nil {
		return nil, err
	}

	source.WarnOfPassed(c.Log, choice.Passed)
	if choice.Moment == nil || q.Ref != source.Now {
		choice.Catalog.WarnOfSuspicious(q.Ref, choice.Backup, choice.Later)
	}

	if len(o.Store.URLs.Value()) > 1 {
		c.Log.Info("using the store with the newest data", "store", choice.Catalog.Store.String(), "id", choice.Backup.ID)
	}
	return choice, nil
}

// choose is like [Source.Choose], but returns a source from which the selected backup or moment can be read.
func (o *Source) choose(ctx context.Context, c *cmdline.Call, q source.Query) (*source.Source, error) {
	choice, err := o.Choose(ctx, c, q)
	if err != nil {
		return nil, err
	}

	if q.Ref == source.Now && !q.HasMoment() {
		WarnOfFork(c, choice)
		if choice.Moment == nil {
			c.Log.Warn("the store has no changes after the newest backup, so 'now' is the same as 'latest'", "id", choice.Backup.ID)
		}
	}
	return o.FromChoice(c, choice), nil
}

// WarnOfFork warns if the cluster was restored or re-created after the chosen state. It detects this from newer backups
// that belong to a different series of backups (lineage).
func WarnOfFork(c *cmdline.Call, choice *source.Choice) {
	fork := choice.Fork()
	if fork == nil {
		return
	}

	attributes := []any{"until", InUTC(choice.History.Complete()), "newer", fork.ID, "from", fork.Writer()}
	if !fork.Trusted() {
		attributes = append(attributes, "suspicious", fork.Suspicious)
	}

	c.Log.Warn("'now' is NOT the newest state: the cluster was restored or re-created. "+
		"The backups taken after that belong to another lineage (cluster history)",
		append(attributes, "hint",
			"if the newer lineage belongs to this cluster and not to a copy of it, add --cluster "+
				fork.Cluster.Name+"/"+fork.Cluster.Lineage)...)
}

// FromChoice returns the source from which the chosen backup or moment can be read.
func (o *Source) FromChoice(c *cmdline.Call, choice *source.Choice) *source.Source {
	choice.Catalog.Progress = c.Progress("fetch")
	if m := choice.Moment; m != nil {
		warnOfClock(c, m)
		m.Standby = o.Standby
		m.Lenient = o.Lenient
		m.Progress = c.Progress("changes")
	}
	return choice.Source(cmdline.Now)
}

func warnOfClock(c *cmdline.Call, m *replay.Moment) {
	if !m.Uncaptured.IsZero() {
		c.Log.Warn("some writes from before the requested time may be missing, because they reached the change log only after that time: "+
			"to include them, choose a later revision with --rev",
			"revision", m.Revision, "until", InUTC(m.Uncaptured))
	}
	if len(m.Others) > 0 {
		c.Log.Warn("the requested time is ambiguous, because the clock was set back on the host that captured the changes: "+
			"use --rev to choose another revision",
			"revision", m.Revision, "others", m.Others)
	}
}

// WarnOfLaterChanges warns if the store's change log holds changes that are newer than the backup being restored.
func WarnOfLaterChanges(ctx context.Context, c *cmdline.Call, src *source.Source) {
	if !src.IsBackup() || src.Backup.Kind != snapshot.KindOrdinary {
		return
	}

	end, err := src.Choice.Continued(ctx)
	if err != nil || end.Revision <= src.LastRevision() {
		return // an unreadable change log does not affect the restore of a backup
	}

	c.Log.Warn("the store also has the changes captured after this backup was taken, but they will not be restored",
		"revisions", end.Revision-src.LastRevision(), "until", end.Until.UTC().Format(time.RFC3339),
		"hint", fmt.Sprintf("to restore them too, use 'now' instead of the backup id, or add --rev %d", end.Revision))
}

// IsDamagedOrGone reports whether err means that a stored object is damaged, missing or unreachable.
func IsDamagedOrGone(err error) bool {
	return errors.Is(err, fail.ErrVerification) || errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrNotExist)
}

// TryCopies passes src to the callback. If the backup is damaged or missing, it retries with each copy in the other stores. The
// callback must clean up after a failure.
func (o *Source) TryCopies(c *cmdline.Call, src *source.Source, use func(*source.Source) error) error {
	err := use(src)
	if src.Choice == nil {
		return err
	}

	for _, other := range src.Choice.Copies {
		if !IsDamagedOrGone(err) {
			break
		}

		c.Log.Warn("this copy of the backup is unusable: trying the copy in "+other.Catalog.Store.String(), "error", err)
		next := o.FromChoice(c, other)
		next.Moment = src.Moment
		err = use(next)
	}
	return err
}
