package salvage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestExtractionEndsAtADamagedRecord(t *testing.T) {
	source, target := filepath.Join(t.TempDir(), "db"), filepath.Join(t.TempDir(), "subset")
	const revision2, later = "\x00\x00\x00\x00\x00\x00\x00\x02_\x00\x00\x00\x00\x00\x00\x00\x00", "a value in a later bucket"
	b, err := newBuilder(source, 0)
	expect.NoError(t, err)
	b.put(schema.Key, []byte(revision2), []byte("damaged"))
	b.put(schema.Members, []byte("1"), []byte(later))
	expect.NoError(t, b.close())
	data, err := os.ReadFile(source)
	expect.NoError(t, err)
	from, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	expect.NoError(t, err)

	if err := new(subset).extract(t.Context(), from, target); !errors.Is(err, dbfile.ErrCorrupt) {
		t.Errorf("got %v, want a corrupt db", err)
	}
	data, err = os.ReadFile(target)
	expect.NoError(t, err)
	if bytes.Contains(data, []byte(later)) {
		t.Error("a bucket was copied after the failure")
	}
}
