package replay

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

var (
	keyBucket    = schema.Key.Name()
	leaseBucket  = schema.Lease.Name()
	metaBucket   = schema.Meta.Name()
	scheduledKey = schema.ScheduledCompactKeyName
	finishedKey  = schema.FinishedCompactKeyName
)

// db is an open etcd db file. It uses bbolt directly, because etcd's backend keeps a second copy of each record in memory.
type db struct {
	file  *os.File
	meter *diskspace.Meter
	bolt  *bolt.DB
	tx    *bolt.Tx // nil between transactions
	size  int      // size of the records in the open transaction, in bytes

	// state includes the changes of the open transaction. committed is the state that a rollback returns to.
	state, committed State

	// newest maps each key to its newest revision as of the last compaction, or to 0 if the key was deleted. It is nil
	// before the first compaction.
	newest *dbfile.KeyMap

	// target is the approximate time of the moment to reach. HashKVs from long before this time are not compared. If it
	// is zero, all HashKVs are compared.
	target time.Time

	// lastHashTime is the time of the last HashKV that was read from the log.
	lastHashTime time.Time

	// lenient makes a HashKV mismatch non-fatal. The mismatch is only recorded in the state.
	lenient bool

	// wrapCommit, if not nil, is called for each commit. It may add changes to tx, and must call commit.
	wrapCommit func(tx *bolt.Tx, commit func() error) error
}

// fetch writes the db of a backup to a new file, and returns its state.
func fetch(ctx context.Context, catalog *snapshot.Catalog, b *snapshot.Backup, path string) (State, error) {
	revision := b.Period().Last
	state := State{
		Cluster: b.Cluster.Name, Lineage: b.Cluster.Lineage, Backup: b.ID, Version: b.Member.Version,
		Base: revision, Revision: revision, Proven: revision, Time: b.Started, Complete: b.Started,
	}

	// Check the identity first, because Fetch would download the whole backup even if it cannot decrypt it.
	if b.Encryption != nil {
		if opens, err := catalog.Decrypts(ctx, b); err == nil && !opens {
			return state, fail.WithHint(fmt.Errorf("backup %s is encrypted: %w", b.ID, seal.ErrNoIdentity),
				"give an identity: the private key of %s", strings.Join(b.Encryption.Recipients, " or "))
		}
	}

	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, atomicfile.Mode)
	if err != nil {
		return state, err
	}
	defer f.Close()

	if err := catalog.Fetch(ctx, b, meterFor(ctx, path).Writer(f)); err != nil {
		return state, err
	}
	atomicfile.StartFlush(f, 0, 0) // start writing to disk now, to shorten the caller's sync
	return state, f.Truncate(b.DB.Size)
}

func meterFor(ctx context.Context, path string) *diskspace.Meter {
	return diskspace.NewMeter(ctx, filepath.Dir(path), "choose a directory with more free space")
}

// mapSize is the initial size of bbolt's memory map. It is large enough that most dbs can grow without being remapped.
// It uses only address space, not memory.
const mapSize = 10 << 30

// open verifies and opens the db at path. bbolt does not verify a db itself. Commits are not synced until the caller
// enables syncing.
func open(ctx context.Context, path string, state State) (_ *db, err error) {
	d := &db{state: state, meter: meterFor(ctx, path)}
	d.file, err = os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = d.file.Close()
		}
	}()

	file, err := d.read()
	var report *dbfile.Report
	if err == nil {
		report, err = file.Inspect(ctx)
	}
	if errors.Is(err, dbfile.ErrCorrupt) {
		err = fail.As(fail.ErrVerification, err)
	}
	if err != nil {
		return nil, fmt.Errorf("db of backup %s: %w", state.Backup, err)
	}
	if revision := report.CurrentRevision(); revision != state.Revision {
		return nil, fail.Verificationf("the db in backup %s is at revision %d instead of %d", state.Backup, revision, state.Revision)
	}

	d.state.scheduled = report.CompactRevision
	d.state.finished = report.FinishedCompact
	d.committed = d.state

	d.bolt, err = bolt.Open(path, atomicfile.Mode, &bolt.Options{
		Timeout: time.Second, InitialMmapSize: mapSize, NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bolt.FreelistMapType,
	})
	return d, err
}

func (d *db) close() error { return errors.Join(d.bolt.Close(), d.file.Close()) }

// read returns a read-only view of the committed data.
func (d *db) read() (*dbfile.File, error) { return readFile(d.file) }

func readFile(f *os.File) (*dbfile.File, error) {
	fi, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return dbfile.Open(f, fi.Size())
}

func (d *db) begin() (err error) {
	if d.tx == nil {
		d.tx, err = d.bolt.Begin(true)
	}
	return err
}

func (d *db) commit() (err error) {
	if d.tx == nil {
		return nil
	}

	err = d.meter.Allow(int64(d.size))
	switch {
	case err != nil:
	case d.wrapCommit == nil:
		err = d.tx.Commit()
	default:
		err = d.wrapCommit(d.tx, d.tx.Commit)
	}
	if err != nil {
		d.rollback()
		return fmt.Errorf("write db: %w", err)
	}

	d.tx = nil
	d.size = 0
	d.committed = d.state
	return nil
}

// rollback discards the open transaction, if any, and returns to the committed state.
func (d *db) rollback() {
	if d.tx == nil {
		return
	}

	_ = d.tx.Rollback() // a failed commit has already rolled back
	d.tx = nil
	d.size = 0
	d.state = d.committed
}

func (d *db) putRevision(name []byte, revision int64) error {
	return d.tx.Bucket(metaBucket).Put(name, revisionKey(revision))
}

func revisionKey(main int64) []byte {
	return mvcc.RevToBytes(mvcc.Revision{Main: main}, mvcc.NewRevBytes())
}
