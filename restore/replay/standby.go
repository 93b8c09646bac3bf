package replay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Standby is the db that [Follow] keeps in a data directory. Its State is stored in a separate bucket of the db, so
// that the data and the state change in one transaction.
type Standby struct {
	State
	Size    int64 // in bytes
	Lenient bool  // tolerate a HashKV mismatch; see [State.Mismatch]

	dir standbyDir
}

var (
	stateBucket = []byte("etcdha")
	stateKey    = []byte("standby")
)

// standbyDir is the directory of a standby. It contains the db and a lock file, which is locked while the db is changed
// or copied. A running follower also locks the directory itself.
type standbyDir string

func standbyIn(dataDir string) standbyDir { return standbyDir(filepath.Join(dataDir, datadir.Standby)) }

func (d standbyDir) db() string { return filepath.Join(string(d), "db") }

// withLock runs a function under the lock that keeps other processes from changing or copying the db.
func (d standbyDir) withLock(ctx context.Context, do func() error) error {
	for {
		lock, err := filelock.Open(filepath.Join(string(d), "lock"), os.O_RDONLY|os.O_CREATE)
		if err == nil {
			defer lock.Close()
			return do()
		}

		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return err
		}
		if err := timer.Sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// FindStandby returns the standby in a data directory, or nil if there is none. A follower may still change it.
func FindStandby(ctx context.Context, dataDir string) (*Standby, error) {
	s := &Standby{dir: standbyIn(dataDir)}
	fi, err := os.Stat(s.dir.db())
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}

	if err == nil {
		s.Size = fi.Size()
		err = s.dir.withLock(ctx, func() (err error) {
			s.State, err = readState(ctx, s.dir.db())
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("standby %s: %w", s.dir, err)
	}

	return s, nil
}

func readState(ctx context.Context, path string) (state State, _ error) {
	f, err := os.Open(path)
	if err != nil {
		return state, err
	}
	defer f.Close()

	file, err := readFile(f)
	if err == nil {
		err = file.ForEach(ctx, string(stateBucket), nil, func(_, value []byte) error {
			return fail.As(fail.ErrVerification, json.Unmarshal(value, &state))
		})
	}
	if errors.Is(err, dbfile.ErrCorrupt) || errors.Is(err, dbfile.ErrNoBucket) {
		err = fail.As(fail.ErrVerification, err)
	}
	return state, err
}

func putState(tx *bolt.Tx, state State) error {
	value, err := json.Marshal(state)
	if err != nil {
		return err
	}

	bucket, err := tx.CreateBucketIfNotExists(stateBucket)
	if err != nil {
		return err
	}
	return bucket.Put(stateKey, value)
}

// copyTo copies the standby's db to path, and opens the copy. It does not move the db: if the store is lost, the
// standby is the last copy of the cluster's data.
func (s *Standby) copyTo(ctx context.Context, path string) (*db, error) {
	if err := s.dir.withLock(ctx, func() error { return dbcopy.Duplicate(ctx, path, s.dir.db()) }); err != nil {
		return nil, fmt.Errorf("copy standby: %w", err)
	}

	state, err := readState(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("standby %s: %w", s.dir, err)
	}
	d, err := open(ctx, path, state)
	if err != nil {
		return nil, fmt.Errorf("standby %s: %w", s.dir, err)
	}

	if err := d.bolt.Update(func(tx *bolt.Tx) error { return tx.DeleteBucket(stateBucket) }); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// Build is like [Moment.Build], but uses only the standby's current data and needs no store.
func (s *Standby) Build(ctx context.Context, path string) (State, error) {
	d, err := s.copyTo(ctx, path)
	if err != nil {
		return State{}, err
	}

	err = d.commitAndCompact(ctx)
	d.rollback()
	if err == nil && !s.Lenient {
		err = d.state.check()
	}

	return d.state, errors.Join(err, d.close())
}
