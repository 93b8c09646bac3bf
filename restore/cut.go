package restore

import (
	"context"
	"crypto/sha256"
	"io"
	"path/filepath"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/backend"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A Moment chooses the revision to restore from the history of a verified snapshot. The history begins at the newest
// scheduled compaction. All changes after the chosen revision are discarded. Users, alarms and the cluster version have
// no history, so they keep their values from the snapshot.
type Moment func(ctx context.Context, db *dbfile.File) (revision int64, err error)

// CutSnapshot rolls a snapshot back to an earlier moment, and writes the result to w as a db with a digest trailer. A
// nil Moment selects the newest revision. dir must have space for a temporary file as large as the db.
func CutSnapshot(ctx context.Context, in Input, at Moment, dir string, w io.Writer) (*dbfile.Report, error) {
	return BumpSnapshot(ctx, in, at, func(int64) uint64 { return 0 }, dir, w)
}

// BumpSnapshot is like [CutSnapshot], but also raises the revision, and marks all earlier revisions as compacted. bumpFor gets the
// db's revision and returns the amount. Both changes stay in effect even if another tool restores the snapshot. The returned
// report describes the db before its revision was raised.
func BumpSnapshot(
	ctx context.Context, in Input, at Moment, bumpFor func(revision int64) uint64, dir string, w io.Writer,
) (*dbfile.Report, error) {
	ctx = diskspace.Temporary(ctx)
	throwaway.Sweep(dir) // remove the leftovers of killed processes
	work, err := throwaway.NewDir(dir)
	if err != nil {
		return nil, err
	}
	defer work.Close()

	path := filepath.Join(work.Path, "db")
	// A db without a digest was copied from a data directory. The caller accepts such a db, so skip the hash check.
	p := &plan{Options: Options{Moment: at, NoSync: true, SkipHashCheck: !in.HasDigest()}}
	report, _, err := p.writeDB(ctx, in, path)
	if err != nil {
		return nil, err
	}

	if at != nil || in.Build == nil {
		if report, err = p.edit(ctx, path, report); err != nil {
			return nil, err
		}
	}

	if by := bumpFor(report.CurrentRevision()); by > 0 {
		if err := bumpFile(path, report.CurrentRevision(), by); err != nil {
			return nil, err
		}
	}

	return report, stream(path, w)
}

func bumpFile(path string, revision int64, by uint64) error {
	if err := checkBump(revision, by); err != nil {
		return err
	}

	return catchPanic(func() error {
		be := backend.New(backendConfig(path))
		bump(be, revision+int64(by))
		be.ForceCommit()
		return be.Close()
	})
}

// stream writes the db at path to w, followed by its digest. An etcd member sends a snapshot in the same form.
func stream(path string, w io.Writer) error {
	db, err := bolt.Open(path, atomicfile.Mode, &bolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer db.Close()

	return db.View(func(tx *bolt.Tx) error {
		digest := sha256.New()
		if _, err := tx.WriteTo(io.MultiWriter(w, digest)); err != nil {
			return err
		}
		_, err := w.Write(digest.Sum(nil))
		return err
	})
}
