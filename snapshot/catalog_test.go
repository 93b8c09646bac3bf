package snapshot_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// life is the lineage of most backups in these tests.
const life = "c1-aaaaaaaa"

// idTime is the time in an id.
const idTime = "20060102T150405Z"

// manifestAt returns the manifest of a backup with a start time, which is also in its id: "20260102T030405Z".
func manifestAt(at string) *snapshot.Manifest {
	started := must.Get(time.Parse(idTime, at))
	sum := seal.Sum{SHA256: strings.Repeat("ab", 32), Size: 100}
	return &snapshot.Manifest{
		Format: 1, ID: at + "-r8-beef", Kind: snapshot.KindOrdinary,
		Cluster: snapshot.ClusterRef{Name: "prod", ID: "c1", Lineage: life},
		Started: started, Finished: started.Add(time.Minute),
		Revision: 8, RaftTerm: raftTerm, RaftIndex: raftIndex,
		DB: sum, Stored: snapshot.StoredObject{Name: "db.zst", Sum: sum}, Compression: "zstd",
	}
}

// keyOf returns the key of an object of a backup.
func keyOf(m *snapshot.Manifest, name string) string {
	return strings.Join([]string{m.Cluster.Name, m.Cluster.Lineage, "snapshots", m.ID, name}, "/")
}

// commit writes manifests to the store, as saves do.
func (m *memory) commit(manifests ...*snapshot.Manifest) {
	for _, manifest := range manifests {
		m.objects[keyOf(manifest, "manifest.json")] = record(manifest)
	}
}

func ids(backups []*snapshot.Backup) []string {
	var ids []string
	for _, b := range backups {
		ids = append(ids, b.ID)
	}
	return ids
}

func TestBackupsAreListedOldestFirst(t *testing.T) {
	store := newMemory()
	// Started decides the order, not the id: the clock may have been set back between the two.
	late := manifestAt("20260105T000000Z")
	late.Started = must.Get(time.Parse(idTime, "20260101T000000Z"))
	other := manifestAt("20260102T000000Z")
	other.Cluster.Lineage = "c1-bbbbbbbb"
	foreign := manifestAt("20260103T000000Z")
	foreign.Cluster.Name = "prod2" // has the name of the cluster as a prefix
	store.commit(manifestAt("20260104T000000Z"), manifestAt("20260103T000000Z"), late, other, foreign)
	store.objects["prod/"+life+"/snapshots/20260106T000000Z-r8-beef/db.zst"] = []byte("not committed")
	store.objects["prod/"+life+"/log/0001"] = []byte("reserved")

	catalog := &snapshot.Catalog{Store: store, Cluster: "prod"}
	backups, problems := list(t, catalog)
	want := []string{"20260105T000000Z-r8-beef", "20260102T000000Z-r8-beef", "20260103T000000Z-r8-beef", "20260104T000000Z-r8-beef"}
	if got := ids(backups); len(problems) != 0 {
		t.Errorf("backups %q, problems %v", got, problems)
	} else if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("backups (-want +got):\n%s", diff)
	}
	if !reflect.DeepEqual(backups[0].Manifest, late) {
		t.Errorf("manifest (-want +got):\n%s", cmp.Diff(late, backups[0].Manifest))
	}

	catalog.Lineage = "c1-bbbbbbbb"
	backups, _ = list(t, catalog)
	if diff := cmp.Diff([]string{other.ID}, ids(backups)); diff != "" {
		t.Errorf("backups in one lineage (-want +got):\n%s", diff)
	}
}

func TestTheClustersOfAStore(t *testing.T) {
	store := newMemory()
	other := manifestAt("20260102T000000Z")
	other.Cluster.Name = "test"
	store.commit(manifestAt("20260101T000000Z"), manifestAt("20260103T000000Z"), other)
	store.objects["uncommitted/"+life+"/snapshots/20260102T000000Z-r8-beef/db.zst"] = nil
	store.objects["notes/manifest.json"] = nil
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	if got, err := c.Clusters(t.Context()); err != nil || !slices.Equal(got, []string{"prod", "test"}) {
		t.Errorf("%q, error %v", got, err)
	}
	c.Store = &faulty{Store: store, list: errDown}
	if got, err := c.Clusters(t.Context()); !errors.Is(err, errDown) {
		t.Errorf("of a store that is down: %q, error %v", got, err)
	}
}

// A bucket can have millions of objects of others. A wrong name does not list them all.
func TestForeignObjectsAreNotAllListed(t *testing.T) {
	store := newMemory()
	store.commit(manifestAt("20260101T000000Z"))
	for i := range 30_000 {
		store.objects[fmt.Sprintf("web/%05d/index.html", i)] = nil
	}
	for i := range 12_000 {
		store.objects[fmt.Sprintf("idle/jobs/snapshot/%05d.json", i)] = nil
	}

	counted := &metered{Store: store}
	c := &snapshot.Catalog{Store: counted, Cluster: "web"}
	if got, err := c.Clusters(t.Context()); !errors.Is(err, snapshot.ErrForeign) || !slices.Equal(got, []string{"prod"}) {
		t.Errorf("clusters %q, error %v", got, err)
	}
	if n := counted.listed.Load(); n > 23_000 {
		t.Errorf("to find the clusters lists %d objects", n)
	}

	c.Cluster = "idle" // its jobs have never made a backup
	if listed, err := c.Index(t.Context()); len(listed) != 0 || err != nil {
		t.Errorf("%d backups, error %v", len(listed), err)
	}
}

func TestAnEmptyCatalogIsNoError(t *testing.T) {
	backups, problems := list(t, &snapshot.Catalog{Store: newMemory(), Cluster: "prod"})
	if len(backups) != 0 || len(problems) != 0 {
		t.Errorf("%v, %v", backups, problems)
	}
}

// An invalid manifest is listed as a problem, and hides no other backup.
func TestProblemsAreListed(t *testing.T) {
	change := func(f func(*snapshot.Manifest)) []byte {
		m := manifestAt("20260102T000000Z")
		f(m)
		return record(m)
	}
	whole := change(func(*snapshot.Manifest) {})
	tests := []struct {
		name     string
		manifest []byte
		kind     error
		text     string
	}{
		{"empty", nil, fail.ErrVerification, "manifest: damaged"},
		{"without a sum", must.Get(json.Marshal(manifestAt("20260102T000000Z"))), fail.ErrVerification, "manifest: damaged"},
		{"no JSON", sumAdded("<html>sign in</html>"), fail.ErrVerification, "manifest: not readable"},
		{"cut off", whole[:len(whole)-1], fail.ErrVerification, "manifest: damaged"},
		{"a number where a text belongs", sumAdded(`{"format":1,"id":5`), fail.ErrVerification, "manifest: not readable"},
		{"too large", []byte(strings.Repeat(" ", 4<<20) + string(whole)), fail.ErrVerification, "is too large"},
		{"of a newer etcdha", sumAdded(`{"format":2,"backup":"in another form"`), snapshot.ErrNewerFormat, "manifest: unknown format 2"},
		{"without a format", sumAdded(`{"x":1`), snapshot.ErrNewerFormat, "manifest: unknown format 0"},
		{"moved here from another id", change(func(m *snapshot.Manifest) { m.ID = "20260101T000000Z-r8-beef" }),
			fail.ErrVerification, `backup id "20260101T000000Z-r8-beef", but is stored under id "20260102T000000Z-r8-beef"`},
		{"moved here from another life", change(func(m *snapshot.Manifest) { m.Cluster.Lineage = "c1-bbbbbbbb" }),
			fail.ErrVerification, "manifest belongs to prod/c1-bbbbbbbb, but is stored under prod/" + life},
		{"moved here from another cluster", change(func(m *snapshot.Manifest) { m.Cluster.Name = "test" }),
			fail.ErrVerification, "manifest belongs to test/" + life + ", but is stored under prod/" + life},
		{"of an unknown kind", change(func(m *snapshot.Manifest) { m.Kind = "partial" }),
			fail.ErrVerification, `unknown kind "partial"`},
		{"naming an object elsewhere", change(func(m *snapshot.Manifest) { m.Stored.Name = "../other/db.zst" }),
			fail.ErrVerification, `the name of the data file, "../other/db.zst"`},
		{"with another compression", change(func(m *snapshot.Manifest) { m.Compression = "gzip" }),
			fail.ErrVerification, `compression ("gzip")`},
		{"without the sum of the db", change(func(m *snapshot.Manifest) { m.DB.SHA256 = "" }),
			fail.ErrVerification, "incomplete checksums"},
		{"without the size of the object", change(func(m *snapshot.Manifest) { m.Stored.Size = 0 }),
			fail.ErrVerification, "incomplete checksums"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			store := newMemory()
			good := manifestAt("20260103T000000Z")
			store.commit(good)
			store.objects[keyOf(manifestAt("20260102T000000Z"), "manifest.json")] = test.manifest
			catalog := &snapshot.Catalog{Store: store, Cluster: "prod"}
			backups, problems := list(t, catalog)
			if diff := cmp.Diff([]string{good.ID}, ids(backups)); diff != "" {
				t.Errorf("backups (-want +got):\n%s", diff)
			}
			if len(problems) != 1 || problems[0].ID != "20260102T000000Z-r8-beef" {
				t.Fatalf("problems %v", problems)
			}
			err := problems[0].Err
			if !errors.Is(err, test.kind) || !strings.Contains(err.Error(), test.text) {
				t.Errorf("problem %v", err)
			}
			if errors.Is(err, snapshot.ErrNewerFormat) && fail.Hint(err).Text != "it was written by a newer version: upgrade etcdha" {
				t.Errorf("hint %q", fail.Hint(err))
			}
			_, err = catalog.Resolve(t.Context(), "20260102", nil)
			if !errors.Is(err, test.kind) || !strings.HasPrefix(err.Error(), "backup 20260102T000000Z-r8-beef: ") {
				t.Errorf("resolved by its id: %v", err)
			}
		})
	}
}

// A store that does not answer must not look like an empty one.
func TestFailedStoreIsNotEmpty(t *testing.T) {
	unavailable := errors.Join(storage.ErrUnavailable, errDown)
	store := newMemory()
	store.commit(manifestAt("20260102T000000Z"), manifestAt("20260103T000000Z"))
	tests := map[string]*faulty{
		"while listing": {Store: store, list: unavailable},
		"while a manifest is opened": {Store: store, open: func(context.Context, string) (io.ReadCloser, error) {
			return nil, unavailable
		}},
		"while a manifest is read": {Store: store, open: func(context.Context, string) (io.ReadCloser, error) {
			return io.NopCloser(failingReader{unavailable}), nil
		}},
	}

	for name, f := range tests {
		t.Run(name, func(t *testing.T) {
			catalog := &snapshot.Catalog{Store: f, Cluster: "prod"}
			if _, problems, err := catalog.List(t.Context()); !errors.Is(err, errDown) || len(problems) != 0 {
				t.Errorf("list: %v, problems %v", err, problems)
			}
			if _, err := catalog.Resolve(t.Context(), snapshot.Latest, nil); !errors.Is(err, storage.ErrUnavailable) {
				t.Errorf("resolve: %v", err)
			}
		})
	}
}
