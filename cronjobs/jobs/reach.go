package jobs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status/jobname"
)

// Reach returns an error if no member responds on a new connection, or if any store cannot be read. canSave reports
// whether at least one member and one store are still reachable.
func (w *Worker) Reach(ctx context.Context) (canSave bool, err error) {
	var asking fail.Group
	asking.Go(func() {
		_, err = callOrAbandon(ctx, w.Log, 0, func() (struct{}, error) { return struct{}{}, w.reachMember(ctx) })
	})
	reached, failed := split(queryStores(ctx, w, storeWait, func(ctx context.Context, s *configuredStore) (struct{}, error) {
		return struct{}{}, w.reachStore(ctx, s)
	}))
	asking.Wait()

	hasStore := len(reached) > 0 || len(failed) == 0
	return err == nil && hasStore, errors.Join(append(failed, err)...)
}

func (w *Worker) reachMember(ctx context.Context) error {
	client := membership.Connect(w.etcd, w.Now)
	defer client.Close()

	_, err := withFallback(ctx, w, func(endpoints []string, _ uint64) (struct{}, error) {
		answer := etcdclient.AskAny(ctx, endpoints, func(ctx context.Context, endpoint string) (membership.List, error) {
			ctx, cancel := context.WithTimeout(ctx, commandTimeout)
			defer cancel()
			return client.Members(ctx, endpoint, false)
		})
		return struct{}{}, answer.Err
	})
	return err
}

// reachStore checks that a store is readable. It reads the newest manifest, which costs less than a tenth of a listing.
func (w *Worker) reachStore(ctx context.Context, s *configuredStore) error {
	v, err := w.openStore(ctx, s)
	if err != nil {
		return err
	}

	_, all := s.cache.contents()
	if len(all) == 0 {
		_, err := v.JobRecords(ctx, string(jobname.Snapshot))
		return err
	}

	newest := all[len(all)-1]
	r, err := v.Store.Open(ctx, path.Join(v.Cluster, newest.lineage, "snapshots", newest.id, "manifest.json"))
	if err != nil {
		// The backup may have been removed. The error does not tell, because S3 can return 403 for a missing key, so
		// check with a listing.
		if gone, listErr := w.catalog(v.uncached).Gone(ctx, newest.manifest); !gone {
			return cmp.Or(listErr, err)
		}
		_, err = v.listChecked(ctx)
		return err
	}

	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}
