package filelock_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/filelock"
)

// The lock of a db is that of bbolt: it is not available while a process has the db open.
func TestLockExcludesBbolt(t *testing.T) {
	name := filepath.Join(t.TempDir(), "db")
	db, err := bolt.Open(name, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}

	if f, err := filelock.Open(name, os.O_RDONLY); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("an open db is locked: %v, %v", f, err)
	}

	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := filelock.Open(name, os.O_RDONLY)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	if other, err := filelock.Open(name, os.O_RDONLY); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("locked twice: %v, %v", other, err)
	}
}
