package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// smallBackup is the size up to which a copy costs round trips rather than bandwidth, in bytes.
const smallBackup = 8 << 20

// copiesAtOnce returns how many backups are copied at the same time. Each upload has its own buffers, and a copy that is killed
// while it encrypts leaves an object that blocks the next attempt. A directory has no round trips to hide, and may run out of space.
func copiesAtOnce(copies []*backupCopy, to storage.Store, seal snapshot.CopyOptions) int {
	isLarge := func(k *backupCopy) bool { return k.Stored.Size > smallBackup }
	switch {
	case kinds.IsDirectory(to.String()):
		return 1
	case seal.Recipients != nil, slices.ContainsFunc(copies, isLarge):
		return 2
	}
	return 6
}

// backupCopy is the copy of one backup.
type backupCopy struct {
	storedBackup
	finished chan struct{} // closed when copied and err are set
	copied   snapshot.Copied
	err      error
}

// copyTo copies several backups at the same time, and prints the results in their order. It continues after a damaged backup, and
// stops if a store is unavailable.
func (o *copyOptions) copyTo(ctx context.Context, c *cmdline.Call, all []storedBackup, to storage.Store, seal snapshot.CopyOptions) error {
	o.result.To = to.String()
	copies, needed, err := o.planCopies(ctx, all, to, seal)
	if err != nil {
		return err
	}

	var running fail.Group
	defer running.Wait()
	copying, stop := context.WithCancel(ctx)
	defer stop()

	progress := newCopyProgress(c.Progress("copy"), needed)
	running.Go(func() { runCopies(copying, needed, to, seal, progress) })

	var failed []error
	for _, k := range copies {
		<-k.finished
		o.result.add(c, k.ID, k.copied, k.err)
		if k.err != nil && (errors.Is(k.err, storage.ErrUnavailable) || ctx.Err() != nil) {
			return errors.Join(append(failed, k.err)...)
		}
		failed = append(failed, k.print(c.Stdout))
	}
	return errors.Join(failed...)
}

// planCopies returns a copy for each backup, and those copies that have work to do. The others are finished. With --all, one listing
// of the target shows which backups it has. A single backup is always compared in full.
func (o *copyOptions) planCopies(
	ctx context.Context, all []storedBackup, to storage.Store, seal snapshot.CopyOptions,
) (copies, needed []*backupCopy, err error) {
	isPresent := make([]bool, len(all))
	if o.all && len(all) > 0 {
		backups := make([]*snapshot.Backup, len(all))
		for i, b := range all {
			backups[i] = b.Backup
		}

		isPresent, err = all[0].catalog.FindCopies(ctx, backups, to, seal)
		if err != nil {
			return nil, nil, err
		}
	}

	for i, b := range all {
		k := &backupCopy{storedBackup: b, finished: make(chan struct{})}
		copies = append(copies, k)
		if isPresent[i] {
			close(k.finished)
		} else {
			needed = append(needed, k)
		}
	}
	return copies, needed, nil
}

// runCopies finishes all copies. After ctx has ended, it starts no more, and they finish with its error.
func runCopies(ctx context.Context, copies []*backupCopy, to storage.Store, seal snapshot.CopyOptions, progress *copyProgress) {
	var running errgroup.Group
	running.SetLimit(copiesAtOnce(copies, to, seal))
	for _, k := range copies {
		running.Go(func() error {
			defer close(k.finished)
			defer fail.Catch(&k.err)

			k.err = ctx.Err()
			if k.err != nil {
				return nil
			}

			from := *k.catalog
			from.Progress = func(done, _ int64) { progress.set(k, done) }
			k.copied, k.err = from.Copy(ctx, k.Backup, to, seal)
			progress.set(k, k.Stored.Size)
			return nil
		})
	}
	_ = running.Wait() // each copy has its own error
}

// print prints the result in one line. It returns the error of a copy that has failed, or is incomplete.
func (k *backupCopy) print(w io.Writer) error {
	switch {
	case k.err != nil:
		fmt.Fprintf(w, "  %s  %s\n", console.Paint(w, console.Red, "FAIL"), k.ID)
		return k.err
	case k.copied.Damaged != nil:
		state := "already exists"
		if k.copied.Data {
			state = "copied"
		}
		fmt.Fprintf(w, "  %s  %s  %s, but damaged metadata was skipped (such as a report, or a hold that prevents pruning)\n",
			console.Paint(w, console.Yellow, "part"), k.ID, state)
	case k.copied.Data:
		fmt.Fprintf(w, "  %s  %s  %s copied and read back\n", console.Paint(w, console.Green, "ok  "), k.ID, console.Size(k.Stored.Size))
	case k.copied.Added > 0:
		fmt.Fprintf(w, "  %s  %s  already exists; copied only its missing metadata (reports or holds: %d)\n",
			console.Paint(w, console.Green, "ok  "), k.ID, k.copied.Added)
	default:
		fmt.Fprintf(w, "  %s  %s  already exists\n", console.Paint(w, console.Faint, "same"), k.ID)
	}
	return k.copied.Damaged
}

// copyProgress adds up the progress of all copies, in stored bytes.
type copyProgress struct {
	show  func(done, total int64)
	total int64

	mu     sync.Mutex
	done   int64
	ofCopy map[*backupCopy]int64
}

func newCopyProgress(show func(done, total int64), copies []*backupCopy) *copyProgress {
	p := &copyProgress{show: show, ofCopy: make(map[*backupCopy]int64)}
	for _, k := range copies {
		p.total += k.Stored.Size
	}
	return p
}

func (p *copyProgress) set(k *backupCopy, done int64) {
	p.mu.Lock()
	defer p.mu.Unlock()

	done = min(done, k.Stored.Size) // a copy that encrypts counts decoded bytes
	p.done += done - p.ofCopy[k]
	p.ofCopy[k] = done
	p.show(p.done, p.total)
}
