package source_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/file"
)

const (
	lineage  = "cdf818194e3a8c32-bc77af53"
	backupID = "20261228T044202Z-r4-714a"
	backup   = lineage + "/snapshots/" + backupID
)

// disk is a file system with stores, of which one directory may not be listed.
type disk struct {
	root, denied string
	listings     int
}

func newDisk(t *testing.T, files ...string) *disk {
	d := &disk{root: t.TempDir()}
	for _, name := range files {
		name = filepath.Join(d.root, name)
		expect.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		expect.NoError(t, os.WriteFile(name, nil, 0o600))
	}
	return d
}

// nearby returns the results of a search as STORE CLUSTER [ID].
func (d *disk) nearby(t *testing.T, dir string) (found []string) {
	open := func(ctx context.Context, dir string) (storage.Store, error) {
		store, err := file.Open(ctx, &url.URL{Path: filepath.Join(d.root, dir)}, false)
		return diskStore{store, d, dir}, err
	}

	for _, l := range source.Nearby(t.Context(), dir, open) {
		found = append(found, strings.TrimSpace(l.Store+" "+l.Cluster+" "+l.ID))
	}
	return found
}

type diskStore struct {
	storage.Store
	disk *disk
	dir  string
}

func (s diskStore) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	s.disk.listings++
	if filepath.Join(s.dir, dir) == s.disk.denied {
		return func(yield func(string, error) bool) { yield("", errors.New("access denied")) }
	}
	return storage.ListDir(ctx, s.Store, dir)
}

func TestNearbyStores(t *testing.T) {
	d := newDisk(t, "sites/a/prod/"+backup+"/manifest.json", "sites/b/test/"+backup+"/manifest.json",
		"sites/unfinished/prod/"+backup+"/db.zst", "sites/a/empty/file", "other/empty/file")

	for dir, want := range map[string][]string{
		"/":                        {"/sites/a prod", "/sites/b test"},
		"/sites":                   {"/sites/a prod", "/sites/b test"},
		"/sites/a":                 nil,
		"/sites/a/empty":           {"/sites/a prod"},
		"/sites/a/prod":            {"/sites/a prod"},
		"/sites/a/prod/" + lineage: {"/sites/a prod"},
		"/sites/a/prod/" + backup:  {"/sites/a prod " + backupID},
		"/sites/unfinished/prod":   nil,
		"/other/empty":             nil,
	} {
		if got := d.nearby(t, dir); !slices.Equal(got, want) {
			t.Errorf("near %s: %q, want %q", dir, got, want)
		}
	}
}

func TestNearbySkipsADeniedListing(t *testing.T) {
	d := newDisk(t, "a/prod/"+backup+"/manifest.json", "b/prod/"+backup+"/manifest.json")

	d.denied = "/a"
	if got := d.nearby(t, "/"); !slices.Equal(got, []string{"/b prod"}) {
		t.Errorf("beside a denied directory: %q", got)
	}
	if got := d.nearby(t, "/a/prod"); !slices.Equal(got, []string{"/a prod"}) {
		t.Errorf("below a denied directory: %q", got)
	}
}

func TestNearbyEntersOnlySomeDirectories(t *testing.T) {
	var files []string
	for i := range 200 {
		files = append(files, fmt.Sprintf("logs/%d/file", i))
	}
	d := newDisk(t, files...)

	if got := d.nearby(t, "/"); got != nil || d.listings > 30 {
		t.Errorf("found %q with %d listings", got, d.listings)
	}
}
