// Package diskspace decides whether there is room for a write. Every writer asks [Check] before it begins, and a [Meter]
// while it writes.
//
// A writer leaves etcd and kubelet their share of a disk. How much that is depends on the [Priority] in its context.
// The exception is [Temporary] work that is small beside the free space.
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
	// Routine work leaves [EtcdReserve] on a disk with etcd's data. It is the default.
	Routine Priority = iota
	// Deferrable work also keeps the disk of a node above kubelet's eviction thresholds.
	Deferrable
	// Urgent work may use everything: a restore, or an emergency backup.
	Urgent
)

type priorityKey struct{}

// With returns a context for work of a priority.
func With(ctx context.Context, p Priority) context.Context {
	return context.WithValue(ctx, priorityKey{}, p)
}

// WithDefault is [With], unless a caller has set a priority. For example, the restore of a rehearsal is not urgent.
func WithDefault(ctx context.Context, p Priority) context.Context {
	if ctx.Value(priorityKey{}) != nil {
		return ctx
	}
	return With(ctx, p)
}

type temporaryKey struct{}

// Temporary returns a context for files that are removed when the work ends. Whatever their priority, they may take a sixteenth of
// the free space: a nearly full disk is when a backup matters most.
func Temporary(ctx context.Context) context.Context {
	return context.WithValue(ctx, temporaryKey{}, true)
}

type promiseKey struct{}

type promise struct {
	disk  Disk
	bytes func() int64
}

// Behind returns a context for work that yields to another writer in dir, which still needs so many bytes.
func Behind(ctx context.Context, dir string, bytes func() int64) context.Context {
	d, err := measure(dir)
	if err != nil { // that writer fails by itself
		return ctx
	}
	return context.WithValue(ctx, promiseKey{}, promise{d, bytes})
}

const (
	// WALSegment is the size in bytes of a file of etcd's WAL (wal.SegmentSizeBytes). etcd allocates the next file in advance.
	// If that fails, it exits when it needs the file.
	WALSegment = 64_000_000

	// A new member has two WAL files. Later it has up to seven: the five of --max-wals, a file that awaits the purge, and the
	// next one. Only etcd's user could count them.
	walGrowth = (7 - 2) * WALSegment
	// dbGrowth is two of the steps in which bbolt extends a file (bbolt.DB.AllocSize).
	dbGrowth = 2 * 16 << 20

	// EtcdReserve is the number of bytes that etcd needs to go on, as long as its data hardly grow.
	EtcdReserve = walGrowth + dbGrowth

	// kubeletPercent is of [Disk.Size]. By default, kubelet evicts pods if less than 15 % of the disk with its images is available
	// (imagefs.available; nodefs.available is 10 %). Its total includes the 5 % that ext4 keeps for root.
	kubeletPercent = 16

	// smallParts divides the free space for [Temporary] work. Where kubelet's share begins, one part is the single percent between
	// that share and kubelet's threshold. Where [EtcdReserve] begins, it is less than dbGrowth, so the WAL keeps all of its room.
	smallParts = kubeletPercent / (kubeletPercent - 15)
)

// ErrReserved means that a write would take space that is left to etcd or kubelet.
var ErrReserved = errors.New("the free space is reserved")

// Check returns an error unless work with the priority of ctx may write need bytes to dir. The hint says what to choose instead.
// The error can be [ErrReserved]. Other processes may use the space later, so writers must still handle a full disk.
func Check(ctx context.Context, dir string, need int64, hint string) error {
	return checkMore(ctx, dir, 0, need, hint)
}

// checkMore is [Check] for a file that already has some bytes.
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
	if p, ok := ctx.Value(promiseKey{}).(promise); ok && d.Shares(p.disk) {
		need += p.bytes()
	}
	priority, _ := ctx.Value(priorityKey{}).(Priority)
	isPlenty := d.Free-need >= max(EtcdReserve, d.kubeletShare(priority))
	if !isPlenty && priority != Urgent { // the search for etcd reads all processes
		d = thisHost().describe(d)
	}
	return fail.WithHint(d.check(priority, need), "%s", hint)
}

// isSmall reports whether a whole file is small beside the space that would be free without it.
func (d Disk) isSmall(written, need int64) bool { return written+need <= (d.Free+written)/smallParts }

func (d Disk) check(p Priority, need int64) error {
	kept, purpose := int64(0), "for etcd"
	if p != Urgent {
		kept = d.Reserve
	}
	if share := d.kubeletShare(p); d.HasKubelet && share > kept {
		kept, purpose = share, "so that kubelet evicts no pods"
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
