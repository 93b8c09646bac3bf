package restore

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// leftOutDir is the subdirectory of the member directory in which omitted keys are saved. Each key becomes a file that
// is named after the key and contains the value.
const leftOutDir = "left-out"

// A Selection chooses among the keys that exist in a verified snapshot at the given revision.
type Selection func(ctx context.Context, db *dbfile.File, revision int64) (keys [][]byte, err error)

// LeftOut returns the directory in which a restore saves the values of the keys that [Options.Without] omits.
func LeftOut(dataDir string) string { return filepath.Join(dataDir, "member", leftOutDir) }

// saveValues writes the values that the keys had at the given revision to files below dir.
func saveValues(ctx context.Context, db *dbfile.File, revision int64, keys [][]byte, dir string) error {
	if len(keys) == 0 {
		return nil
	}

	return db.ForEachLiveAt(ctx, revision, func(r dbfile.Record) error {
		if !slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, r.Key) }) {
			return nil
		}

		name := strings.TrimPrefix(string(r.Key), "/")
		if !filepath.IsLocal(name) || filepath.Clean(name) != name {
			return fail.Usagef("key %q cannot be left out of the restore, because it is not a valid file name. "+
				"etcdha saves the value of each omitted key in a file that is named after the key", r.Key)
		}

		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), dirMode); err != nil {
			return fmt.Errorf("save the omitted keys: %w", err)
		}
		return os.WriteFile(file, r.Value, atomicfile.Mode)
	})
}

// deleteKeys deletes keys in one transaction at the given revision, as a client would, so that watchers see the deletions.
func deleteKeys(tx backend.UnsafeWriter, revision int64, keys [][]byte) error {
	for i, key := range keys {
		value, err := proto.Marshal(&mvccpb.KeyValue{Key: key})
		if err != nil {
			return err
		}

		at := mvcc.RevToBytes(mvcc.Revision{Main: revision, Sub: int64(i)}, mvcc.NewRevBytes())
		tx.UnsafePut(schema.Key, append(at, 't'), value) // the suffix 't' marks a tombstone
	}
	return nil
}
