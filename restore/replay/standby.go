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

// Standby is the db that [Follow] keeps in a data directory. Its state is in a bucket of its own, so that both change in one
// transaction.
type Standby struct {
	State
	Size    int64 // bytes
	Lenient bool  // as that of a [Moment]

	dir standbyDir
}

var (
	stateBucket = []byte("etcdha")
	stateKey    = []byte("standby")
)

// standbyDir has the db, and a lock that is held while the db is changed or copied. The follower locks the directory itself.
type standbyDir string

func standbyIn(dataDir string) standbyDir { return standbyDir(filepath.Join(dataDir, datadir.Standby)) }

func (d standbyDir) db() string { return filepath.Join(string(d), "db") }

// locked calls do while nobody else changes or copies the db.
func (d standbyDir) locked(ctx context.Context, do func() error) error {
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
		err = s.dir.locked(ctx, func() (err error) {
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

// copyTo copies the db, and opens the copy. The standby is not moved: if its store is gone, it is all that is left of the cluster.
func (s *Standby) copyTo(ctx context.Context, path string) (*db, error) {
	if err := s.dir.locked(ctx, func() error { return dbcopy.Duplicate(ctx, path, s.dir.db()) }); err != nil {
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

// Build is [Moment.Build] for the standby as it is, without a store.
func (s *Standby) Build(ctx context.Context, path string) (State, error) {
	d, err := s.copyTo(ctx, path)
	if err != nil {
		return State{}, err
	}
	err = d.settle(ctx)
	d.rollback()
	if err == nil && !s.Lenient {
		err = d.state.check()
	}
	return d.state, errors.Join(err, d.close())
}
