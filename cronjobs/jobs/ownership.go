package jobs

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

const (
	// ownerTimeout limits a request to a member when deciding which backups belong to this cluster. It is short,
	// because the stores must also be read while the cluster is down.
	ownerTimeout = time.Second

	// ownerPeriod is how long an [ownership] stays valid while the store's backups are unchanged.
	ownerPeriod = 30 * time.Second
)

// ownership records which backups in a store belong to this cluster, as decided by [snapshot.Catalog.Whose]. It is immutable.
type ownership struct {
	snapshot.Ownership
	checkedAt   time.Time
	fingerprint string          // changes when the store's backups change
	checked     map[string]bool // ids of the backups that were examined
}

// covers reports whether the cached decision o is still valid for the given backups. If so, the caller need not query the
// cluster again, which is slow when a member hangs.
//
// A backup that o has not examined normally invalidates o, because a clone of the cluster could have written it. But a
// clone is unlikely if the backup has the same lineage (history of the cluster) as o, and no newer raft term. With such a
// backup, o stays valid for up to [ownerPeriod].
func (o *ownership) covers(backups []*snapshot.Backup, now time.Time) bool {
	if o.Newest == nil || !o.Newest.Trusted() || len(o.Others) > 0 {
		return false
	}

	for _, b := range backups {
		canWait := b.Cluster.Lineage == o.Lineage && b.RaftTerm <= o.Newest.RaftTerm && now.Sub(o.checkedAt) < ownerPeriod
		if !o.checked[b.ID] && !canWait {
			return false
		}
	}
	return true
}

// connectWithin is like [Worker.connect], but uses limit as the timeout of each request, and logs nothing.
func (w *Worker) connectWithin(ctx context.Context, limit time.Duration) (*snapshot.Cluster, error) {
	return withFallback(ctx, w, func(endpoints []string, id uint64) (*snapshot.Cluster, error) {
		config := w.etcd
		config.Endpoints = endpoints
		config.CommandTimeout = limit
		return connectCluster(ctx, config, id, slog.New(slog.DiscardHandler))
	})
}

// findOwner decides which backups in found belong to this cluster, and caches the result.
func (w *Worker) findOwner(ctx context.Context, v *openedStore, found []*cachedBackup) error {
	var backups []*snapshot.Backup
	var newest string
	records := 0
	for _, k := range found {
		if k != nil && k.manifest != nil {
			backups = append(backups, k.manifest)
			newest = max(newest, k.id)
			records += k.records
		}
	}

	before := v.cache.owner.Load()
	current := &ownership{checkedAt: w.Now(), fingerprint: fmt.Sprintln(len(backups), newest, records)}
	if before != nil && before.fingerprint == current.fingerprint && current.checkedAt.Sub(before.checkedAt) < ownerPeriod {
		return nil
	}
	if before != nil && before.covers(backups, current.checkedAt) {
		return nil
	}

	if len(backups) > 0 {
		own, err := w.askOwner(ctx, v, backups)
		if err != nil {
			return err
		}
		current.Ownership = *own
		current.checked = make(map[string]bool)
		for _, b := range backups {
			current.checked[b.ID] = true
		}
	}

	v.cache.owner.Store(current)
	return nil
}

// askOwner queries the live cluster to decide which backups belong to it. If the cluster is unreachable or has no leader,
// askOwner assumes that the cluster still has the lineage (series of backups) found by the previous decision.
func (w *Worker) askOwner(ctx context.Context, v *openedStore, backups []*snapshot.Backup) (*snapshot.Ownership, error) {
	connecting, cancel := context.WithTimeout(ctx, 3*ownerTimeout)
	defer cancel()

	cluster, err := w.connectWithin(connecting, ownerTimeout)
	if err == nil {
		defer cluster.Close()
	}
	if err == nil && cluster.HasLeader() {
		return v.Whose(ctx, cluster.Newest(), backups)
	}

	last := *v.Catalog
	last.Lineage = v.cache.ownership().Lineage
	return last.Whose(ctx, nil, backups)
}

// ownership returns the cached decision about which backups belong to this cluster. It is empty until the store has been read.
func (v *cache) ownership() *snapshot.Ownership {
	return &cmp.Or(v.owner.Load(), new(ownership)).Ownership
}

// namesakes returns the other clusters that still write to the store under this cluster's name.
func namesakes(own *snapshot.Ownership) (all []status.Namesake) {
	for _, other := range own.Others {
		if b := other.Newest; !other.Ended {
			all = append(all, status.Namesake{Lineage: b.Cluster.Lineage, Backup: b.ID, Writer: b.Writer()})
		}
	}
	return all
}

// withoutOthers filters out the backups and problems that belong to other clusters.
func (w *Worker) withoutOthers(
	ctx context.Context, v *openedStore, all []*snapshot.Backup, problems []snapshot.Problem,
) ([]*snapshot.Backup, []snapshot.Problem, error) {
	if len(all) == 0 {
		return all, problems, nil
	}

	own, err := w.askOwner(ctx, v, all)
	if err != nil {
		return nil, nil, err
	}

	all = slices.DeleteFunc(all, func(b *snapshot.Backup) bool { return own.IsOther(b.Cluster.Lineage) })
	problems = slices.DeleteFunc(problems, func(p snapshot.Problem) bool { return own.IsOther(p.Lineage) })
	return all, problems, nil
}

// recordsOf returns the directory with the records of a job.
func (v *openedStore) recordsOf(job jobname.Name) string {
	if job == trustedForeign {
		return trustedForeign
	}
	return v.cache.ownership().JobName(string(job))
}

// ownRecords lists the records of a job, without the runs of other clusters.
func (w *Worker) ownRecords(ctx context.Context, s *configuredStore, v *openedStore, job jobname.Name) ([]snapshot.JobRecord, error) {
	w.findFirstOwner(ctx, s)
	return v.OwnJobRecords(ctx, s.cache.ownership(), string(job))
}

// findFirstOwner decides which backups belong to this cluster, unless another caller has already done so. It reads only the newest
// backups, because a single run needs no others. Errors are ignored, because the regular observation reports them.
func (w *Worker) findFirstOwner(ctx context.Context, s *configuredStore) {
	if s.cache.owner.Load() != nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, storeWait/2)
	defer cancel()
	_ = w.withCacheLocked(ctx, s, func() error {
		if s.cache.owner.Load() != nil {
			return nil
		}

		v, err := w.openStore(ctx, s)
		if err != nil {
			return err
		}
		v.ListsRecent = true
		w.findHidden(ctx, v)

		own, err := w.askOwner(ctx, v, nil)
		if err == nil {
			s.cache.owner.Store(&ownership{Ownership: *own})
		}
		return err
	})
}
