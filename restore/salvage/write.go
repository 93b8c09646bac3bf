package salvage

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/backend"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Result describes the snapshot that [Plan.Write] has written.
type Result struct {
	Report *dbfile.Report

	// Certain is the revision up to which the snapshot contains every acknowledged write. Unless the plan is complete,
	// later writes may be missing. Certain is 0 for a partial result.
	Certain int64

	// Applied is the number of raft entries that were applied to the db. Unconfirmed is the number of these entries
	// that were not known to be committed, and so may never have been acknowledged to a client.
	Applied, Unconfirmed int

	// Refused is the number of requests that the snapshot omits because their user lacked a permission. etcd before
	// 3.5.36 and 3.6.11 did not always check permissions, and may have acknowledged these requests.
	Refused int

	// OverQuota is the number of transactions that the snapshot includes although the db's quota was exceeded. etcd
	// before 3.5.33, 3.6.14 and 3.7.1 acknowledged such transactions. Later versions refuse them.
	OverQuota int
}

// Write writes the salvaged snapshot to file. An existing file is replaced only after the snapshot is complete and has
// been checked. Write needs disk space for two copies of the db. If [Plan.Err] is not nil, Write returns that error.
func (p *Plan) Write(ctx context.Context, file string) (*Result, error) {
	ctx = diskspace.WithDefault(ctx, diskspace.Urgent)
	dir := filepath.Dir(file)
	if err := p.Err(); err != nil {
		return nil, err
	}
	if err := p.checkOutside(dir); err != nil {
		return nil, err
	}
	if err := diskspace.Check(ctx, dir, 2*p.size()+p.size()/4, "set --out or --spool-dir to a disk with more room"); err != nil {
		return nil, err
	}

	out, err := atomicfile.Create(file)
	if err != nil {
		return nil, fmt.Errorf("salvage %s: %w", file, err)
	}
	defer out.Abort()

	throwaway.Sweep(dir) // remove the leftovers of killed processes
	work, err := throwaway.NewDir(dir)
	if err != nil {
		return nil, err
	}
	defer work.Close()

	db := filepath.Join(work.Path, "db")
	if err := p.build(ctx, db); err != nil {
		return nil, fmt.Errorf("copy db: %w", err)
	}
	result, err := p.replay(ctx, db, out)
	if err != nil {
		return nil, fmt.Errorf("salvage %s: %w", p.Members[0].Dir, err)
	}

	info, err := out.Stat()
	if err != nil {
		return nil, err
	}
	_, result.Report, err = inspect(ctx, out.File, info.Size())
	if errors.Is(err, dbfile.ErrCorrupt) {
		err = p.inconsistentDB(err)
	}
	if err != nil {
		return nil, fmt.Errorf("the check of the salvaged snapshot failed: %w", err)
	}

	return result, out.Commit()
}

// size estimates the size of the result in bytes.
func (p *Plan) size() (size int64) {
	for _, f := range p.files() {
		size = max(size, f.Size())
	}
	for _, e := range p.history.after(p.Last.Index - uint64(p.Entries)) {
		size += int64(e.size)
	}
	return size
}

// inconsistentDB wraps an error that occurred during or after the replay of the log, although the db had passed all checks.
func (p *Plan) inconsistentDB(err error) error {
	return fail.WithHint(fail.Verificationf("the db in %s is inconsistent: %w", p.Members[0].Dir, err),
		"if etcd was running while the directory was copied, stop it, and copy the whole directory again")
}

// checkOutside returns an error if dir is inside one of the data directories that are being salvaged.
func (p *Plan) checkOutside(dir string) error {
	target, err := realPath(dir)
	if err != nil {
		return err
	}

	for _, m := range p.Members {
		source, err := realPath(m.Dir)
		if err != nil {
			return err
		}
		if inside, err := filepath.Rel(source, target); err == nil && filepath.IsLocal(inside) {
			return fail.WithHint(fail.Usagef("cannot write the snapshot into %s: a salvage must not modify its source directories", m.Dir),
				"choose an output file in another directory")
		}
	}
	return nil
}

func realPath(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(dir)
}

// replay applies the raft log to db, and writes the resulting snapshot to w.
func (p *Plan) replay(ctx context.Context, db string, w io.Writer) (r *Result, err error) {
	defer func() {
		// etcd's code panics if it cannot continue. The backend cannot be closed after a panic.
		if v := recover(); v != nil {
			err = p.inconsistentDB(fmt.Errorf("%v", v))
		}
	}()

	be := openBackend(db)
	r = new(Result)
	if p.partial == nil {
		r, err = p.update(ctx, db, be)
	}
	if err == nil {
		err = writeSnapshot(w, be)
	}
	return r, errors.Join(err, be.Close())
}

// update applies the raft entries to a temporary db that has only the keys they need; see [subset]. It then copies the
// changes back into the full db, through the open backend.
func (p *Plan) update(ctx context.Context, db string, be backend.Backend) (*Result, error) {
	small := db + ".subset"
	keys, err := subsetOf(ctx, p.base.entries)
	for key := range p.doubts {
		keys.add([]byte(key), nil)
	}
	if err == nil {
		err = dbfile.View(db, func(all *dbfile.File) error { return keys.extract(ctx, all, small) })
	}
	if err != nil {
		return nil, err
	}

	m, err := openMachine(small)
	if err != nil {
		return nil, err
	}
	before := m.kv.Rev()
	r, err := p.applyLog(ctx, m)
	if err == nil && len(p.doubts) > 0 {
		r.Certain = 0
		err = p.deleteDoubtful(ctx, m)
	}
	if err := errors.Join(err, m.close()); err != nil {
		return nil, err
	}

	err = dbfile.View(small, func(changed *dbfile.File) error { return copyChanges(ctx, be.BatchTx(), changed, before) })
	finish(be.BatchTx(), p.Last, m.compaction)
	return r, errors.Join(err, os.Remove(small))
}

// applyLog applies the entries that the db does not have.
func (p *Plan) applyLog(ctx context.Context, m *machine) (*Result, error) {
	r := &Result{Certain: m.kv.Rev(), Applied: p.Entries}
	err := p.base.entries.forEachRequest(ctx, func(e entry, request *etcdserverpb.InternalRaftRequest) {
		m.apply(request)
		if e.Index <= p.history.commit {
			r.Certain = m.kv.Rev()
		} else {
			r.Unconfirmed++
		}
	})

	c := p.base.check
	reachedDB := err == nil && c != nil && p.base.reaches(c.RaftIndex)
	if reachedDB && m.kv.Rev() < c.newestPut {
		err = p.inconsistentDB(fmt.Errorf(
			"the db is ahead of the raft log: the db contains revision %d, but a replay of the log ends at revision %d",
			c.newestPut, m.kv.Rev()))
	}

	r.Refused = m.refused
	r.OverQuota = m.overQuota
	return r, err
}

// writeSnapshot writes a db to w, followed by its digest. An etcd member sends a snapshot in the same form.
func writeSnapshot(w io.Writer, be backend.Backend) error {
	snapshot := be.Snapshot()
	defer snapshot.Close()

	digest := sha256.New()
	if _, err := snapshot.WriteTo(io.MultiWriter(w, digest)); err != nil {
		return err
	}
	_, err := w.Write(digest.Sum(nil))
	return err
}
