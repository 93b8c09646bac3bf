package jobs

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/footprint"
	"github.com/etcdha/etcdha/internal/node/mountpoint"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/storage/kinds"
)

// deferrable wraps a job so that it is put off if it would use disk space or memory that the node needs.
func deferrable(do jobFunc) jobFunc {
	return func(w *Worker, ctx context.Context, run cronjobs.Run) (string, error) {
		summary, err := do(w, diskspace.WithDefault(ctx, diskspace.Deferrable), run)
		if lacksResources(err) {
			err = &kindError{fail.As(fail.ErrUnsafe, err), status.KindPutOff}
		}
		return summary, err
	}
}

// lacksResources reports whether a lack of disk space or memory is the only cause of an error.
//
//nolint:errorlint // each error of the tree is checked by itself
func lacksResources(err error) bool {
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		if several, ok := inner.(interface{ Unwrap() []error }); ok {
			return !slices.ContainsFunc(several.Unwrap(), func(err error) bool { return !lacksResources(err) })
		}
	}
	return errors.Is(err, diskspace.ErrReserved) || errors.Is(err, footprint.ErrMemoryInUse)
}

// observeEtcdDisks returns the disks on this host that hold the cluster's etcd data. id is the cluster id in hex, or ""
// if unknown.
func (w *Worker) observeEtcdDisks(ctx context.Context, id string) (seen []status.Disk) {
	cluster, _ := strconv.ParseUint(id, 16, 64)
	ctx, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()

	// This call times out if a disk hangs. Ignore that error, because the member's health check reports the problem.
	disks, _ := callOrAbandon(ctx, w.Log, 0, func() ([]diskspace.Disk, error) {
		return diskspace.OfEtcd(cmp.Or(cluster, w.id.Load()), w.cluster.Local != "" || w.cluster.DataDir != ""), nil
	})

	for _, d := range disks {
		seen = append(seen, diskStatus(d))
	}
	return seen
}

// storeDisk is the disk that holds a directory store, with the directories of etcd on it.
type storeDisk struct {
	status.Disk
	etcdDirs []string
}

// observeStoreDisk returns the disk of a directory store. It returns the zero value for a bucket, and on error.
func (w *Worker) observeStoreDisk(ctx context.Context, s *configuredStore) storeDisk {
	if isBucket(s.config) {
		return storeDisk{}
	}

	store, err := w.Stores.open(ctx, s.config, w.Options)
	if err != nil {
		return storeDisk{}
	}

	_, place, _ := kinds.Find(s.config.URL)
	disk, _ := callStore(ctx, store, func(context.Context, *call) (storeDisk, error) {
		d, err := diskspace.Of(place.Path)
		disk := storeDisk{diskStatus(d), d.EtcdDirs()}
		if dir, err := filepath.EvalSymlinks(place.Path); err == nil {
			disk.IsShared = mountpoint.KindOf(dir) == mountpoint.Shared
		}
		return disk, err
	})
	return disk
}

func diskStatus(d diskspace.Disk) status.Disk {
	return status.Disk{Dir: d.Dir, Free: d.Free, Size: d.Size, Reserve: d.Reserve, HasKubelet: d.HasKubelet}
}
