package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// The local member can belong to another cluster, because the hosts of several clusters may share one configuration
// file. The functions in this file keep such a member's data out of this cluster's stores.

// localIsForeign reports whether the member on this host is known to belong to another cluster.
func (w *Worker) localIsForeign() bool {
	id := w.id.Load()
	w.local.mu.Lock()
	defer w.local.mu.Unlock()
	return id != 0 && w.local.cluster != 0 && w.local.cluster != id
}

// localID returns the last known id of the local member, or 0. It logs a warning if the member belongs to another
// cluster. Call it right after the endpoints have responded, when the cluster id is current.
func (w *Worker) localID(ctx context.Context) uint64 {
	if w.local == nil {
		return 0
	}

	_, _ = w.Local(ctx) // on error, the previous response is used
	foreign := w.localIsForeign()

	w.local.mu.Lock()
	defer w.local.mu.Unlock()

	if foreign && !w.local.warnedForeign {
		w.Log.Warn("this host will not take emergency backups: they are taken from the local etcd member, "+
			"which belongs to a different cluster than the endpoints",
			"local", w.local.endpoint, "its", fmt.Sprintf("%x", w.local.cluster), "endpoints", fmt.Sprintf("%x", w.id.Load()))
	}

	w.local.warnedForeign = foreign
	if foreign {
		return 0
	}
	return w.local.last.ID
}

// checkSurvivor returns an error unless id, the local member's cluster id, is known to be the id of the configured
// cluster. The check keeps another cluster's Secrets out of this cluster's stores.
func (w *Worker) checkSurvivor(ctx context.Context, id uint64) error {
	if w.id.Load() == 0 {
		w.ObserveMembers(ctx)
	}

	theirs := fmt.Sprintf("%x", id)
	ours := fmt.Sprintf("%x", w.id.Load())
	if w.id.Load() == 0 { // no endpoint has responded since the daemon started
		var err error
		ours, err = w.lastCluster(ctx)
		if err != nil {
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
	return fail.WithHint(err,
		"if the member does belong to cluster %s, back it up manually: %s",
		w.cluster.Name, advice.Commandf("etcdha snapshot save FILE --emergency --endpoints=%s", w.cluster.Local))
}

// lastCluster returns the etcd cluster id recorded in the newest ordinary backup, or "" if there is no such backup.
func (w *Worker) lastCluster(ctx context.Context) (id string, err error) {
	var newest time.Time
	err = w.visitBackups(ctx, func(all []*cachedBackup) {
		for _, k := range all {
			if !k.Emergency && !w.isFuture(k.Started) && k.Started.After(newest) {
				id = k.cluster
				newest = k.Started
			}
		}
	})
	return id, err
}
