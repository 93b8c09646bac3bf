// Package diskspace decides whether a disk has room for a write. Every writer calls [Check] before it starts, and uses a
// [Meter] while it writes.
//
// Writers must leave some space free for etcd and kubelet. The amount depends on the [Priority] in the writer's context.
// [Temporary] files are exempt if they are small compared with the free space.
package diskspace

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/etcdha/etcdha/internal/fail"
)

// Priority says how much of a disk some work may use.
type Priority int

const (
	// Routine work leaves [EtcdReserve] bytes free on a disk that holds etcd's data. Routine is the default priority.
	Routine Priority = iota
	// Deferrable work leaves [EtcdReserve] bytes free, like Routine work. On a Kubernetes node, it also leaves enough
	// free space that kubelet does not evict pods.
	Deferrable
	// Urgent work, such as a restore or an emergency backup, may use all free space.
	Urgent
)

type priorityKey struct{}

// With returns a context that carries the given priority.
func With(ctx context.Context, p Priority) context.Context {
	return context.WithValue(ctx, priorityKey{}, p)
}

// WithDefault is like [With], but keeps a priority that the context already carries. For example, a restore is urgent by
// default, but not when it is part of a rehearsal.
func WithDefault(ctx context.Context, p Priority) context.Context {
	if ctx.Value(priorityKey{}) != nil {
		return ctx
	}
	return With(ctx, p)
}

type temporaryKey struct{}

// Temporary returns a context for writing files that are removed when the work ends. Such files may always use a
// sixteenth of the free space, even space that is reserved for etcd or kubelet. This exception lets a backup run on a
// nearly full disk, where a backup matters most.
func Temporary(ctx context.Context) context.Context {
	return context.WithValue(ctx, temporaryKey{}, true)
}

type reservationKey struct{}

type reservation struct {
	disk  Disk
	bytes func() int64
}

// Behind returns a context for work that must leave room for another writer in the given directory. The callback returns
// the number of bytes that the other writer still needs.
func Behind(ctx context.Context, dir string, bytes func() int64) context.Context {
	d, err := measure(dir)
	if err != nil {
		// The directory cannot be inspected, so the other writer will fail there too. No room has to be left for that
		// writer.
		return ctx
	}
	return context.WithValue(ctx, reservationKey{}, reservation{d, bytes})
}

const (
	// WALSegment is the size in bytes of one WAL file (wal.SegmentSizeBytes). etcd allocates the next WAL file in advance.
	// If the allocation fails, etcd exits as soon as it needs that file.
	WALSegment = 64_000_000

	// walGrowth is the number of bytes by which the WAL can grow. A new member has two WAL files. An older member has up
	// to seven: five for --max-wals, one that waits to be purged, and one that is preallocated. Only etcd's user account
	// can count the existing files, so walGrowth assumes the worst case: growth from two files to seven.
	walGrowth = (7 - 2) * WALSegment

	// dbGrowth allows bbolt to extend the db file twice (bbolt.DB.AllocSize).
	dbGrowth = 2 * 16 << 20

	// EtcdReserve is the number of free bytes that etcd needs to keep running, provided that its data grows only a little.
	EtcdReserve = walGrowth + dbGrowth

	// kubeletPercent is the percentage of [Disk.Size] that must stay free so that kubelet does not evict pods. By
	// default, kubelet requires 15 % on the image disk (imagefs.available) and 10 % on its own disk (nodefs.available).
	//
	// The value is 16 instead of 15, because kubelet counts a larger disk size than Disk.Size. Its size includes the 5 %
	// that ext4 reserves for root.
	kubeletPercent = 16

	// temporaryDivisor limits [Temporary] files to 1/16 of the free space. This share is harmless even if only the
	// reserved space is free. With 16 % of the disk free, the files use at most 1 % of the disk, so kubelet does not
	// evict pods. With [EtcdReserve] bytes free, the files use less than dbGrowth, so the WAL can still grow fully.
	temporaryDivisor = kubeletPercent / (kubeletPercent - 15)
)

// ErrReserved means that a write would use space that is reserved for etcd or kubelet.
var ErrReserved = errors.New("the free space is reserved")

// Check returns an error if a directory does not have room for the needed bytes at the context's priority. The error
// carries the given hint unless that is "", and may be [ErrReserved]. Other processes may use the space later, so writers must
// still handle a full disk.
func Check(ctx context.Context, dir string, need int64, hint string) error {
	return checkMore(ctx, dir, 0, need, hint)
}

// checkMore is like [Check], for a file that has already been partly written.
func checkMore(ctx context.Context, dir string, written, need int64, hint string) error {
	d, err := measure(dir)
	if err != nil {
		err = fmt.Errorf("directory %s: %w", dir, err)
		if errors.Is(err, fs.ErrNotExist) {
			return fail.WithHint(err, "create it, or choose an existing directory")
		}
		return fail.WithHint(err, "%s", hint)
	}

	if ctx.Value(temporaryKey{}) != nil && d.isSmall(written, need) {
		return nil
	}

	if p, ok := ctx.Value(reservationKey{}).(reservation); ok && d.Shares(p.disk) {
		need += p.bytes()
	}

	priority, _ := ctx.Value(priorityKey{}).(Priority)
	hasAmpleRoom := d.Free-need >= max(EtcdReserve, d.kubeletShare(priority))

	// The search for etcd's disks is expensive, because it inspects all processes. Skip the search if the write is
	// allowed anyway: the disk has ample room, or the work is urgent.
	if !hasAmpleRoom && priority != Urgent {
		d = thisHost().describe(d)
	}
	return fail.WithHint(d.check(priority, need), "%s", hint)
}

// isSmall reports whether a file's final size is at most 1/temporaryDivisor of the free space. The bytes that the file
// already occupies count as free.
func (d Disk) isSmall(written, need int64) bool {
	return written+need <= (d.Free+written)/temporaryDivisor
}

func (d Disk) check(p Priority, need int64) error {
	var kept int64
	purpose := "for etcd"
	if p != Urgent {
		kept = d.Reserve
	}
	if share := d.kubeletShare(p); d.HasKubelet && share > kept {
		kept = share
		purpose = "so that kubelet evicts no pods"
	}
	if d.Free-kept >= need {
		return nil
	}

	err := fmt.Errorf("no room in %s: %d MiB are free, %d MiB are needed", d.Dir, d.Free>>20, need>>20+1)
	if kept == 0 {
		return err
	}
	return fail.As(ErrReserved, fmt.Errorf("%w, and %d MiB must stay free %s", err, kept>>20, purpose))
}

func (d Disk) kubeletShare(p Priority) int64 {
	if p != Deferrable {
		return 0
	}
	return d.Size / 100 * kubeletPercent
}
