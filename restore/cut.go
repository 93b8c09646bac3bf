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

// A Moment chooses a revision out of the history of a verified snapshot. The history begins at the newest compaction
// that was scheduled. Everything after the revision will be gone. Users, alarms and the cluster version have no history,
// and stay those of the snapshot.
type Moment func(ctx context.Context, db *dbfile.File) (revision int64, err error)

// CutSnapshot writes a snapshot as it was at an earlier moment of its history, in the form in which a member streams it.
// at may be nil for the newest moment. dir is for a temporary file as large as the db.
func CutSnapshot(ctx context.Context, in Input, at Moment, dir string, w io.Writer) (*dbfile.Report, error) {
	return BumpSnapshot(ctx, in, at, 0, dir, w)
}

// BumpSnapshot is [CutSnapshot] that also adds to the revision, and marks everything before as compacted. Both outlast the restore
// of another tool. The report is from before the bump.
func BumpSnapshot(ctx context.Context, in Input, at Moment, by uint64, dir string, w io.Writer) (*dbfile.Report, error) {
	ctx = diskspace.Temporary(ctx)
	throwaway.Sweep(dir) // of killed processes
	work, err := throwaway.NewDir(dir)
	if err != nil {
		return nil, err
	}
	defer work.Close()
	path := filepath.Join(work.Path, "db")
	// A db without a digest is a copy of a data directory, which the caller accepts.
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
	if by > 0 {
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
	return recovered(func() error {
		be := backend.New(backendConfig(path))
		bump(be, revision+int64(by))
		be.ForceCommit()
		return be.Close()
	})
}

// stream writes a db with its digest, as a member does.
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
