package jobs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/capture"
)

// Capture implements [cronjobs.Capturer].
func (w *Worker) Capture(ctx context.Context, run cronjobs.CaptureRun) error {
	i := slices.IndexFunc(w.configured, func(s *configuredStore) bool { return s.config.Name == run.Store })
	if i < 0 {
		return fail.Usagef("unknown store %q", run.Store)
	}

	c := &storeCapture{Worker: w, store: w.configured[i], run: run}
	c.store.cache.capture.Store(c)
	defer c.store.cache.capture.CompareAndSwap(c, nil)

	_, err := callOrAbandon(ctx, w.Log, Tidying, func() (_ struct{}, err error) {
		for err == nil && ctx.Err() == nil {
			err = c.runWith(ctx, w.usableEndpoints(ctx))
		}
		return struct{}{}, err
	})
	return err
}

// storeCapture is a running capture of the cluster's changes into one store.
type storeCapture struct {
	*Worker
	store *configuredStore
	run   cronjobs.CaptureRun
}

// usableEndpoints returns the endpoints from which to capture changes. It normally returns the configured endpoints. If those
// lead to no voter with a leader but other known members do, it returns the other members; see [withFallback].
func (w *Worker) usableEndpoints(ctx context.Context) []string {
	endpoints, err := withFallback(ctx, w, func(endpoints []string, id uint64) ([]string, error) {
		cluster, err := w.connectTo(ctx, endpoints, id, slog.New(slog.DiscardHandler)) // the capture logs its own failures
		if err != nil {
			return nil, err
		}
		defer cluster.Close()

		if !cluster.HasVoter() || !cluster.HasLeader() {
			return nil, errors.New("no voter with a leader")
		}
		return endpoints, nil
	})
	if err != nil {
		return w.cluster.Endpoints
	}
	return endpoints
}

// runWith captures changes from one of the given endpoints. It returns nil if the capture fails and different endpoints
// are usable, so that the caller can restart it.
func (c *storeCapture) runWith(ctx context.Context, endpoints []string) error {
	v, err := c.openStore(ctx, c.store)
	if err != nil {
		return err
	}

	var checking errgroup.Group
	checking.SetLimit(1)
	ctx, end := context.WithCancel(ctx)
	defer end()

	etcd := c.etcd
	working := false
	etcd.Endpoints = endpoints
	store := &reopeningStore{Stringer: v.Store, worker: c.Worker, configured: c.store}

	return capture.Run(ctx, capture.Options{
		Etcd: etcd, Catalog: c.catalog(store), Seal: c.seal, SignKey: c.signKey, Interval: c.cluster.CaptureInterval, Now: c.Now, Log: c.Log,
		FoundDamage: func() time.Time { return *cmp.Or(c.store.cache.logFailed.Load(), new(time.Time)) },
		FindHidden: func(ctx context.Context) {
			if v, err := c.openStore(ctx, c.store); err == nil { // if the store cannot be opened, the capture reports the error
				c.findHidden(ctx, v)
				v.cache.hidden.ForgetChanges()
			}
		},
		Save: func(ctx context.Context, newLineage bool) error {
			requestedAt := c.Now()
			return c.run.InTurn(ctx, func(ctx context.Context) error { return c.save(ctx, requestedAt, newLineage) })
		},
		Report: func(s capture.Status) {
			if changed := (s.Err == nil) != working; changed {
				c.store.cache.forgetLog()
			}
			working = s.Err == nil && !s.Complete.IsZero()
			c.run.Report(s.Complete, s.Err, s.Damage)

			// After a failure, check in the background whether other endpoints work. If so, end this capture.
			if s.Err != nil {
				checking.TryGo(func() (err error) {
					defer fail.Recover(c.Log, &err)
					if !slices.Equal(endpoints, c.usableEndpoints(ctx)) {
						end()
					}
					return nil
				})
			}
		},
	})
}

// save takes a backup from which the change log can start. It does nothing if the snapshot job has stored a backup
// after requestedAt. If that backup is not sufficient, the capture calls save again.
func (c *storeCapture) save(ctx context.Context, requestedAt time.Time, newLineage bool) error {
	v, err := c.openStore(ctx, c.store)
	if err != nil {
		return err
	}
	if _, err := v.listChecked(ctx); err != nil {
		return err
	}

	s, err := c.newSnapshotRun(ctx, cronjobs.Run{MayAct: c.run.MayAct})
	if err != nil {
		return err
	}
	defer s.cluster.Close()

	live := s.cluster.Newest()
	own, err := v.newestInLineage(ctx, live)
	if err != nil {
		return err
	}
	isRecent := own != nil && !newLineage && own.Finished.After(requestedAt)
	if isRecent && !own.Finished.After(c.Now()) {
		return nil
	}

	if own == nil || newLineage {
		s.lineage = c.findNewLineage(ctx, live, own)
		s.newLineage = newLineage
	}
	v.MayAct = c.run.MayAct
	if err := s.save(ctx, []*openedStore{v}); err != nil || len(s.stored) == 0 {
		return errors.Join(append(s.failed, err)...)
	}

	c.Log.Info("took a base backup for the change log", "summary", s.summary())
	if s.filesErr != nil {
		c.Log.Warn("the base backup for the change log was saved, but some or all host files are missing from it",
			"error", s.filesErr, "hint", fail.Hint(s.filesErr))
	}
	return nil
}

// findNewLineage returns the name of the lineage (the history since the last restore) under which another store already has
// backups of the live cluster. It returns "" if there is none. If after is not nil, only a lineage with a newer backup than
// after counts, and after's own lineage does not.
//
// The name is reused because backups can be copied between stores only if a lineage has the same name in all stores.
func (c *storeCapture) findNewLineage(ctx context.Context, live *snapshot.Member, after *snapshot.Backup) string {
	newest, _ := split(queryStores(ctx, c.Worker, storeWait, func(ctx context.Context, s *configuredStore) (*snapshot.Backup, error) {
		v, err := c.openStore(ctx, s)
		if err != nil {
			return nil, err
		}
		return v.newestInLineage(ctx, live)
	}))

	for _, b := range newest { // stores that failed are ignored
		if b == nil {
			continue
		}
		if after == nil || b.Cluster.Lineage != after.Cluster.Lineage && b.Started.After(after.Started) {
			return b.Cluster.Lineage
		}
	}
	return ""
}
