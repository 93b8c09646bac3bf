package jobs

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/snapshot"
)

const (
	// ownerTimeout limits a request that asks a member whose the backups are. The stores are also read while the cluster is down.
	ownerTimeout = time.Second
	// ownerPeriod is how long an answer holds while the backups stay the same.
	ownerPeriod = 30 * time.Second
)

// ownership is the last answer of [snapshot.Catalog.Whose] for a store. It never changes.
type ownership struct {
	snapshot.Ownership
	asked   time.Time
	backups string          // identifies what the store had
	judged  map[string]bool // ids of its backups
}

// covers reports whether the answer holds without a request, which a member that hangs would delay. Each new backup can be that of a
// clone. With the same lineage and term it rarely is, so the request can wait for [ownerPeriod].
func (o *ownership) covers(backups []*snapshot.Backup, now time.Time) bool {
	if o.Newest == nil || !o.Newest.Trusted() || len(o.Others) > 0 {
		return false
	}
	return !slices.ContainsFunc(backups, func(b *snapshot.Backup) bool {
		canWait := b.Cluster.Lineage == o.Lineage && b.RaftTerm <= o.Newest.RaftTerm && now.Sub(o.asked) < ownerPeriod
		return !o.judged[b.ID] && !canWait
	})
}

// connectWithin is [Worker.connect] with another limit for each request. It logs nothing.
func (w *Worker) connectWithin(ctx context.Context, limit time.Duration) (*snapshot.Cluster, error) {
	return anywhere(ctx, w, func(endpoints []string, id uint64) (*snapshot.Cluster, error) {
		config := w.etcd
		config.Endpoints, config.CommandTimeout = endpoints, limit
		return connectCluster(ctx, config, id, slog.New(slog.DiscardHandler))
	})
}

// findOwner decides which of the backups that were just read are of this cluster.
func (w *Worker) findOwner(ctx context.Context, v *vault, found []*known) error {
	var backups []*snapshot.Backup
	var newest string
	records := 0
	for _, k := range found {
		if k != nil && k.manifest != nil {
			backups, newest, records = append(backups, k.manifest), max(newest, k.id), records+k.records
		}
	}
	before, now := v.cache.owner.Load(), &ownership{asked: w.Now(), backups: fmt.Sprintln(len(backups), newest, records)}
	if before != nil && before.backups == now.backups && now.asked.Sub(before.asked) < ownerPeriod {
		return nil
	}
	if before != nil && before.covers(backups, now.asked) {
		return nil
	}
	if len(backups) > 0 {
		own, err := w.askOwner(ctx, v, backups)
		if err != nil {
			return err
		}
		now.Ownership, now.judged = *own, make(map[string]bool)
		for _, b := range backups {
			now.judged[b.ID] = true
		}
	}
	v.cache.owner.Store(now)
	return nil
}

// askOwner keeps the last known lineage while the cluster has no leader.
func (w *Worker) askOwner(ctx context.Context, v *vault, backups []*snapshot.Backup) (*snapshot.Ownership, error) {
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

// ownership is empty until the store was read.
func (v *cache) ownership() *snapshot.Ownership {
	return &cmp.Or(v.owner.Load(), new(ownership)).Ownership
}

// namesakes returns the other clusters that still use the name.
func namesakes(own *snapshot.Ownership) (all []status.Namesake) {
	for _, other := range own.Others {
		if b := other.Newest; !other.Ended {
			all = append(all, status.Namesake{Lineage: b.Cluster.Lineage, Backup: b.ID, Writer: b.Writer()})
		}
	}
	return all
}

// withoutOthers removes the backups of other clusters from all that a store has.
func (w *Worker) withoutOthers(
	ctx context.Context, v *vault, all []*snapshot.Backup, problems []snapshot.Problem,
) ([]*snapshot.Backup, []snapshot.Problem, error) {
	if len(all) == 0 {
		return all, problems, nil
	}
	own, err := w.askOwner(ctx, v, all)
	if err != nil {
		return nil, nil, err
	}
	return slices.DeleteFunc(all, func(b *snapshot.Backup) bool { return own.IsOther(b.Cluster.Lineage) }),
		slices.DeleteFunc(problems, func(p snapshot.Problem) bool { return own.IsOther(p.Lineage) }), nil
}

// recordsOf returns the directory with the records of a job.
func (v *vault) recordsOf(job jobname.Name) string {
	if job == trustedForeign {
		return trustedForeign
	}
	return v.cache.ownership().JobName(string(job))
}

// ownRecords lists the records of a job, without the runs of other clusters.
func (w *Worker) ownRecords(ctx context.Context, s *shelf, v *vault, job jobname.Name) ([]snapshot.JobRecord, error) {
	if s.cache.owner.Load() == nil {
		reading, cancel := context.WithTimeout(ctx, storeWait/2)
		defer cancel()
		w.readOnce(reading, s)
	}
	return v.OwnJobRecords(ctx, s.cache.ownership(), string(job))
}

// readOnce reads a store unless another caller has done so meanwhile. The observation reports a failure.
func (w *Worker) readOnce(ctx context.Context, s *shelf) {
	_ = w.refreshIf(ctx, s, func() bool { return s.cache.owner.Load() == nil })
}
