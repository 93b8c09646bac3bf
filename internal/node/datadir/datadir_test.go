package datadir_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/node/datadir"
)

// newDataDir creates the data directory of member beef in cluster 1.
func newDataDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	files := datadir.In(dir)

	ids, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: new(uint64(0xbeef)), ClusterID: new(uint64(1))})
	if err == nil {
		err = os.MkdirAll(filepath.Dir(files.DB), 0o700)
	}
	if err == nil {
		err = os.WriteFile(files.DB, []byte("pages"), 0o600)
	}
	var log *wal.WAL
	if err == nil {
		log, err = wal.Create(zap.NewNop(), files.WAL, ids)
	}
	if err == nil {
		err = log.Close()
	}
	if err != nil {
		t.Fatal(err)
	}

	return dir
}

func TestOwner(t *testing.T) {
	files := datadir.In(newDataDir(t))
	if owner, err := files.Owner(); err != nil || owner != (datadir.Owner{Member: 0xbeef, Cluster: 1}) {
		t.Errorf("owner %x, %v", owner, err)
	}

	if owner, err := datadir.In(t.TempDir()).Owner(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an empty directory belongs to %x, %v", owner, err)
	}

	logs, err := filepath.Glob(filepath.Join(files.WAL, "*.wal"))
	if err != nil || len(logs) != 1 {
		t.Fatalf("%v, %v", logs, err)
	}
	for _, content := range []string{"", "not a log"} {
		if err := os.WriteFile(logs[0], []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if owner, err := files.Owner(); err == nil {
			t.Errorf("a WAL with the content %q belongs to %x", content, owner)
		}
	}
}

// The last thing that a member has written is found wherever it is in its WAL, also when a new file was begun.
func TestRecentWriteIsFoundInTheWAL(t *testing.T) {
	files := datadir.Files{WAL: t.TempDir()}
	const mark = "0123456789"
	for i, content := range []string{"an old one: " + mark, strings.Repeat("a", 1<<20-5) + mark, "new\x00\x00\x00"} {
		if err := os.WriteFile(filepath.Join(files.WAL, fmt.Sprint(i, ".wal")), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if logged, err := files.Logged([]byte(mark)); err != nil || !logged {
			t.Errorf("%d files: logged %t, %v", i+1, logged, err)
		}
	}
	if logged, err := files.Logged([]byte("9876543210")); err != nil || logged {
		t.Errorf("what was not written is logged: %t, %v", logged, err)
	}
}
