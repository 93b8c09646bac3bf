package restore

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// writeDB writes the snapshot's db to path, without the trailer, and verifies it. It returns the db's report and SHA-256 digest.
func (p *plan) writeDB(ctx context.Context, in Input, path string) (report *dbfile.Report, digest []byte, err error) {
	if in.Build != nil {
		return buildDB(ctx, in, path)
	}

	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, atomicfile.Mode)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()

	dbSize := in.Size
	if in.HasDigest() {
		dbSize -= dbfile.DigestSize
	}
	db := dbcopy.NewFile(ctx, f, in.Size, dbSize, p.flusher(f))
	db.Meter = diskspace.NewMeter(ctx, filepath.Dir(f.Name()), "choose a directory with more free space")
	defer db.Stop()

	if err := in.Write(ctx, db); err != nil {
		return nil, nil, fmt.Errorf("write db: %w", err)
	}
	if n := db.Missing(); n > 0 {
		return nil, nil, fail.Verificationf("the snapshot is truncated: %d bytes are missing", n)
	}

	// Sync the file while the db is hashed and its pages are checked. Do not ignore the result: the kernel reports a
	// failed write only once, so a later sync would succeed.
	synced := make(chan error, 1)
	go func() { synced <- p.sync(f) }()

	report, err = p.inspect(ctx, f, dbSize, in.HasDigest())
	digestOf := db.Digest
	if in.HasDigest() && !p.SkipHashCheck {
		digestOf = db.CheckedDigest
	}
	sum, digestErr := digestOf()
	if digestErr != nil { // a wrong digest is the root cause of any error in the pages
		err = digestErr
	}
	if err := errors.Join(err, <-synced); err != nil {
		return nil, nil, err
	}

	if err := f.Truncate(dbSize); err != nil {
		return nil, nil, err
	}

	// Add an empty freelist only on Linux, where etcd rebuilds the list of free pages when it starts. On other systems,
	// etcd uses the stored freelist, and so would keep the empty list.
	if in.HasDigest() && runtime.GOOS == "linux" {
		err = addFreelist(f, report)
	}

	return report, sum[:], err
}

// buildDB creates the db with in.Build and verifies it. The returned digest is derived from the db's content, which is
// the same on every host. A hash of the file would differ, because bbolt arranges the pages differently each time.
func buildDB(ctx context.Context, in Input, path string) (*dbfile.Report, []byte, error) {
	if err := in.Build(ctx, path); err != nil {
		return nil, nil, err
	}

	f, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()

	db, err := openDB(f)
	if err != nil {
		return nil, nil, err
	}
	r, err := db.Inspect(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("check the db: %w", err)
	}

	return r, fmt.Appendf(nil, "%d %d %08x", r.CurrentRevision(), r.RaftIndex, r.Hash), nil
}

// HasDigest reports whether the snapshot ends with a digest trailer. It judges by the size: without a trailer, the size
// of a db is a multiple of 512.
func (in Input) HasDigest() bool { return in.Size%512 == sha256.Size }

// flusher returns a callback that flushes f to disk in the background as f grows, so that the final sync is quick.
func (p *plan) flusher(f *os.File) func(size int64) {
	var flushed int64
	return func(size int64) {
		if !p.NoSync && size-flushed >= atomicfile.FlushSize {
			atomicfile.StartFlush(f, flushed, size-flushed)
			flushed = size
		}
	}
}

// inspect verifies the written db. It must run before bbolt opens the db, because bbolt does not check the pages.
func (p *plan) inspect(ctx context.Context, db *os.File, size int64, hasDigest bool) (*dbfile.Report, error) {
	file, err := dbfile.Open(db, size)
	if err == nil && hasDigest {
		err = file.CheckSnapshotForm()
	}
	var report *dbfile.Report
	if err == nil {
		report, err = file.Inspect(ctx)
	}

	if errors.Is(err, dbfile.ErrCorrupt) {
		err = fail.As(fail.ErrVerification, fmt.Errorf("verify snapshot: %w", err))
		if file != nil && !hasDigest {
			err = fail.WithHint(err,
				"copying a db while etcd runs can corrupt the copy: take a snapshot, or stop etcd and copy the whole data directory")
		}
	}

	if err == nil && !hasDigest && !p.SkipHashCheck {
		err = fail.WithHint(fail.Verificationf("the snapshot has %w, so its integrity cannot be verified", dbfile.ErrNoDigest),
			"the file's internal structure is intact; if it was copied from a data directory, restore it with --skip-hash-check")
	}

	return report, err
}
