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

// db is an open db file of etcd. It uses bbolt itself, because etcd's backend keeps a second copy of each record in memory.
type db struct {
	file  *os.File
	meter *diskspace.Meter
	bolt  *bolt.DB
	tx    *bolt.Tx // nil between transactions
	size  int      // bytes of the records in it

	state, committed State
	newest           *dbfile.KeyMap // revision of each key at the finished compaction, or 0; nil before the first one
	target           time.Time      // HashKVs long before it are skipped; zero: none is
	hashed           time.Time      // of the last HashKV in the log
	lenient          bool           // a HashKV that differs is only noted in the state

	// around is called with each commit, to add to its transaction and to run it. It may be nil.
	around func(tx *bolt.Tx, commit func() error) error
}

// fetch writes the db of a backup to a new file, and returns its state.
func fetch(ctx context.Context, catalog *snapshot.Catalog, b *snapshot.Backup, path string) (State, error) {
	revision := b.Period().Last
	state := State{Cluster: b.Cluster.Name, Lineage: b.Cluster.Lineage, Backup: b.ID, Version: b.Member.Version, Base: revision, Revision: revision, Proven: revision, Time: b.Started, Complete: b.Started}
	if b.Encryption != nil { // a Fetch reads all of a backup that it cannot open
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
	atomicfile.StartFlush(f, 0, 0) // so that little is left for the caller's sync
	return state, f.Truncate(b.DB.Size)
}

func meterFor(ctx context.Context, path string) *diskspace.Meter {
	return diskspace.NewMeter(ctx, filepath.Dir(path), "choose a directory with more free space")
}

// mapSize is enough for most dbs, so that bbolt need not map the file again while it grows. It takes no memory.
const mapSize = 10 << 30

// open checks the db at path, because bbolt does not, and opens it. Nothing is synced until the caller turns that on.
func open(ctx context.Context, path string, state State) (_ *db, err error) {
	d := &db{state: state, meter: meterFor(ctx, path)}
	if d.file, err = os.Open(path); err != nil {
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
	if is := report.CurrentRevision(); is != state.Revision {
		return nil, fail.Verificationf("the db in backup %s is at revision %d instead of %d", state.Backup, is, state.Revision)
	}
	d.state.scheduled, d.state.finished = report.CompactRevision, report.FinishedCompact
	d.committed = d.state
	d.bolt, err = bolt.Open(path, atomicfile.Mode, &bolt.Options{
		Timeout: time.Second, InitialMmapSize: mapSize, NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bolt.FreelistMapType,
	})
	return d, err
}

func (d *db) close() error { return errors.Join(d.bolt.Close(), d.file.Close()) }

// read returns what was committed, for our own reader.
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
	switch err = d.meter.Allow(int64(d.size)); {
	case err != nil:
	case d.around == nil:
		err = d.tx.Commit()
	default:
		err = d.around(d.tx, d.tx.Commit)
	}
	if err != nil {
		d.rollback()
		return fmt.Errorf("write db: %w", err)
	}
	d.tx, d.size, d.committed = nil, 0, d.state
	return nil
}

// rollback undoes what was not committed.
func (d *db) rollback() {
	if d.tx == nil {
		return
	}
	_ = d.tx.Rollback() // a failed commit has done it
	d.tx, d.size, d.state = nil, 0, d.committed
}

func (d *db) putRevision(name []byte, revision int64) error {
	return d.tx.Bucket(metaBucket).Put(name, revisionKey(revision))
}

func revisionKey(main int64) []byte {
	return mvcc.RevToBytes(mvcc.Revision{Main: main}, mvcc.NewRevBytes())
}
