package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// The member on this host can be of another cluster: one file may be for the hosts of several. Its data must not get into the stores of
// this one.

// localIsForeign reports whether the member that has answered on this host is known to be of another cluster.
func (w *Worker) localIsForeign() bool {
	id := w.id.Load()
	w.local.mu.Lock()
	defer w.local.mu.Unlock()
	return id != 0 && w.local.cluster != 0 && w.local.cluster != id
}

// localID returns the last known id of the member on this host, or 0. The endpoints have just answered, so it logs whether that member is
// of another cluster.
func (w *Worker) localID(ctx context.Context) uint64 {
	if w.local == nil {
		return 0
	}
	_, _ = w.Local(ctx) // after an error, the last answer counts
	foreign := w.localIsForeign()
	w.local.mu.Lock()
	defer w.local.mu.Unlock()
	if foreign && !w.local.foreign {
		w.Log.Warn("this host will not take emergency backups: they are taken from the local etcd member, "+
			"which belongs to a different cluster than the endpoints",
			"local", w.local.endpoint, "its", fmt.Sprintf("%x", w.local.cluster), "endpoints", fmt.Sprintf("%x", w.id.Load()))
	}
	if w.local.foreign = foreign; foreign {
		return 0
	}
	return w.local.last.ID
}

// checkSurvivor returns an error unless a member with this cluster id is known to be of the cluster. Otherwise the Secrets of another one
// could get into its stores.
func (w *Worker) checkSurvivor(ctx context.Context, id uint64) error {
	if w.id.Load() == 0 {
		w.ObserveMembers(ctx)
	}
	theirs, ours := fmt.Sprintf("%x", id), fmt.Sprintf("%x", w.id.Load())
	if w.id.Load() == 0 { // no endpoint has answered since the start
		var err error
		if ours, err = w.lastCluster(ctx); err != nil {
			return err
		}
	}
	var err error
	switch ours {
	case theirs:
		w.id.CompareAndSwap(0, id)
		return nil
	case "":
		err = fmt.Errorf("cannot determine whether %s belongs to this cluster, because this cluster's id is unknown. "+
			"No endpoint has answered since the daemon started, and there is no backup yet to read the id from", w.cluster.Local)
	default:
		err = fmt.Errorf("%s belongs to another cluster, with id %s; this cluster has id %s", w.cluster.Local, theirs, ours)
	}
	return fail.WithHint(err, "if the member does belong to cluster %s, back it up manually: etcdha snapshot save FILE --emergency "+
		"--endpoints=%s", w.cluster.Name, w.cluster.Local)
}

// lastCluster returns etcd's id of the cluster in its newest ordinary backup, or "" if there is none.
func (w *Worker) lastCluster(ctx context.Context) (id string, err error) {
	var newest time.Time
	err = w.anyShelf(ctx, func(all []*known) {
		for _, k := range all {
			if !k.Emergency && !w.future(k.Started) && k.Started.After(newest) {
				id, newest = k.cluster, k.Started
			}
		}
	})
	return id, err
}
