package observe

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/seal"
)

// putManifest adds a backup without data, which was taken as many seconds after 1970 as its revision says.
func putManifest(t *testing.T, dir, lineage string, revision int64, suspicious string) *snapshot.Manifest {
	at, sum := time.Unix(revision, 0).UTC(), seal.Sum{SHA256: strings.Repeat("0", 64), Size: 1}
	m := &snapshot.Manifest{
		Format: snapshot.Format, Kind: snapshot.KindOrdinary, ID: fmt.Sprintf("%s-r%d-abcd", at.Format("20060102T150405Z"), revision),
		Cluster: snapshot.ClusterRef{Name: "shop", ID: "c1", Lineage: lineage}, Revision: revision, Started: at, Suspicious: suspicious,
		Compression: seal.Zstd, DB: sum, Stored: snapshot.StoredObject{Name: "db.zst", Sum: sum},
	}
	data, err := json.Marshal(m)
	expect.NoError(t, err)
	data = data[:len(data)-1]
	data = fmt.Appendf(data, ",\n  \"sha256\": \"%x\"\n}\n", sha256.Sum256(data))
	dir = filepath.Join(dir, "shop", lineage, "snapshots", m.ID)
	expect.NoError(t, os.MkdirAll(dir, 0o700))
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "manifest.json"), data, 0o600))
	return m
}

// storeWithChanges returns a store with a backup of revision 10, and a segment for each of the revisions 11 to 13.
func storeWithChanges(t *testing.T, dir string) (storage.Store, *snapshot.Manifest) {
	store, err := file.Open(t.Context(), &url.URL{Scheme: "file", Path: dir}, false)
	expect.NoError(t, err)
	b := putManifest(t, dir, "c1-0123abcd", 10, "")
	log, end := &changelog.Log{Store: store, Cluster: "shop", Lineage: b.Cluster.Lineage}, changelog.Header{}
	for revision := int64(11); revision <= 13; revision++ {
		at := time.Unix(revision, 0)
		s := &changelog.Segment{Records: changelog.AppendRevision(nil, at, nil)}
		s.Header = changelog.Header{First: revision, Last: revision, Since: at, Until: at, Complete: at}
		expect.NoError(t, log.Append(t.Context(), end, s, seal.Options{}, nil))
		end = s.Header
	}
	return store, b
}

func TestProblemsOfTheChangeLogAreReported(t *testing.T) {
	dir := t.TempDir()
	store, b := storeWithChanges(t, dir)
	readLog := func() recovery.Log {
		stores := &source.Stores{Open: []source.Store{{URL: dir, Catalog: &snapshot.Catalog{Store: store, Cluster: "shop"}}}}
		found, err := Backup(t.Context(), stores, []string{dir}, recovery.Query{})
		expect.NoError(t, err)
		expect.Equal(t, "cluster", found.Cluster, 0xc1)
		return found.Log
	}
	expect.Equal(t, "sound log", readLog(), recovery.Log{Revision: 13, Until: time.Unix(13, 0)})

	putManifest(t, dir, "c1-ffffffff", 11, "has lost most keys")
	expect.Equal(t, "suspicion by another lineage", readLog().Suspicion, "")
	later := putManifest(t, dir, b.Cluster.Lineage, 12, "has lost most keys")
	expect.Equal(t, "suspicion", readLog().Suspicion, "backup "+later.ID+" has lost most keys")

	var keys []string
	for o, err := range store.List(t.Context(), "") {
		expect.NoError(t, err)
		keys = append(keys, o.Key)
	}
	expect.NoError(t, store.Delete(t.Context(), keys[1]))
	if log := readLog(); log.Revision != 11 || log.Damage == "" {
		t.Errorf("with a missing segment: %+v", log)
	}
}

// withoutBackup fails to open the objects of one backup.
type withoutBackup struct {
	storage.Store
	id string
}

func (s withoutBackup) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	if strings.Contains(key, s.id) {
		return nil, storage.ErrUnavailable
	}
	return s.Store.Open(ctx, key)
}

func TestAnUnavailableBackupIsReported(t *testing.T) {
	dir := t.TempDir()
	store, old := storeWithChanges(t, dir)
	newer := putManifest(t, dir, old.Cluster.Lineage, 20, "")
	catalog := &snapshot.Catalog{Store: withoutBackup{store, newer.ID}, Cluster: "shop"}
	found, err := Backup(t.Context(), &source.Stores{Open: []source.Store{{URL: dir, Catalog: catalog}}}, []string{dir}, recovery.Query{})
	expect.NoError(t, err)
	expect.Equal(t, "backup", found.ID, old.ID)
	expect.Contains(t, found.Unavailable, newer.ID)
}
