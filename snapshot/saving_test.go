package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/file"
)

// clock advances by a second with every call. Its zone is not UTC.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

var start = time.Date(2026, 11, 21, 0, 52, 11, 0, time.FixedZone("", 3600)) // 20261120T235211Z

func newClock() *clock { return &clock{now: start.Add(-time.Second)} }

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(time.Second)
	return c.now
}

// yesterday is the content of FILE before a save.
const yesterday = "the snapshot of yesterday"

// saving is the setup of a save: FILE has older content, the store is a new directory, and the spool has its
// own directory.
type saving struct {
	testing.TB
	options snapshot.SaveOptions
	catalog *snapshot.Catalog
	dir     string // holds FILE
	storage string // is the store
	out     bytes.Buffer
}

// destinations are the destinations of a save; see [newSaving].
var destinations = []string{"file", "store", "file and store", "out"}

func newSaving(t testing.TB, member *fakeMember, destination string) *saving {
	cluster := connect(t, member)
	dir := t.TempDir()
	store := must.Get(file.Open(t.Context(), &url.URL{Path: filepath.Join(dir, "store")}, true))
	s := &saving{TB: t, storage: filepath.Join(dir, "store"), dir: filepath.Join(dir, "files")}
	s.catalog = &snapshot.Catalog{Store: store, Cluster: "prod"}

	must.Do(os.Mkdir(s.dir, 0o700))
	must.Do(os.Mkdir(filepath.Join(dir, "spool"), 0o700))
	must.Do(os.WriteFile(s.file(), []byte(yesterday), 0o644))

	s.options = snapshot.SaveOptions{
		Member: cluster.Members[0], SpoolDir: filepath.Join(dir, "spool"), StallTimeout: time.Minute,
		Now: newClock().Now, Random: rand.NewChaCha8([32]byte{20}), Log: discard, Version: "v1.2.3",
	}
	if strings.Contains(destination, "file") {
		s.options.File = s.file()
	}
	if destination == "out" {
		s.options.Out = &s.out
	}
	if strings.Contains(destination, "store") {
		s.options.Catalogs = []*snapshot.Catalog{s.catalog}
	}
	return s
}

func (s *saving) file() string { return filepath.Join(s.dir, "etcd.db") }

// through makes the save use a store with faults.
func (s *saving) through(f *faulty) {
	f.Store = s.catalog.Store
	s.options.Catalogs = []*snapshot.Catalog{{Store: f, Cluster: "prod"}}
}

// save saves, with a time limit.
func (s *saving) save() (*snapshot.Saved, error) {
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	saved, err := snapshot.Save(ctx, s.options)
	if ctx.Err() != nil {
		s.Fatalf("the save hung: %v", err)
	}
	return saved, err
}

// mustFail saves and returns the error, which must contain text.
func (s *saving) mustFail(text string) error {
	s.Helper()
	saved, err := s.save()
	if err == nil || saved != nil {
		s.Fatalf("saved %+v, error %v", saved, err)
	}
	if !strings.Contains(err.Error(), text) {
		s.Errorf("error %q does not say %q", err, text)
	}
	return err
}

// mustSave saves and returns the result.
func (s *saving) mustSave() *snapshot.Saved {
	s.Helper()
	saved, err := s.save()
	if err != nil {
		s.Fatal(err)
	}
	return saved
}

// wantUntouched checks that FILE has its old content, that its directory has no other file, and that nothing
// was written to the output.
func (s *saving) wantUntouched() {
	s.Helper()
	if s.out.Len() != 0 {
		s.Errorf("the output has %d bytes, want none", s.out.Len())
	}
	if got := must.Get(os.ReadFile(s.file())); string(got) != yesterday {
		s.Errorf("FILE was replaced by %d bytes", len(got))
	}
	s.wantNoTraces()
}

// wantNoTraces checks that no temporary files are left beside FILE or in the spool directory.
func (s *saving) wantNoTraces() {
	s.Helper()
	if names := filesIn(s.dir); len(names) != 1 {
		s.Errorf("the directory of FILE has %q", names)
	}
	if names := filesIn(s.options.SpoolDir); len(names) != 0 {
		s.Errorf("the spool directory has %q, want nothing", names)
	}
}

// wantEmptyStore checks that the store has no object, listed or not.
func (s *saving) wantEmptyStore() {
	s.Helper()
	s.wantNothingListed()
	if names := filesIn(s.storage); len(names) != 0 {
		s.Errorf("the store has %q, want nothing", names)
	}
}

func (s *saving) wantNothingListed() {
	s.Helper()
	if backups, problems := list(s, s.catalog); len(backups) != 0 || len(problems) != 0 {
		s.Errorf("the store lists %d backups, problems %v", len(backups), problems)
	}
}

// list returns the backups and problems of a catalog, and fails the test if it cannot be listed.
func list(t testing.TB, c *snapshot.Catalog) ([]*snapshot.Backup, []snapshot.Problem) {
	t.Helper()
	backups, problems, err := c.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return backups, problems
}

// filesIn returns all files below dir, including hidden ones.
func filesIn(dir string) []string {
	var files []string
	must.Do(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files = append(files, path)
		}
		if os.IsNotExist(err) && path != dir { // a cancelled upload removes its directories
			return nil
		}
		return err
	}))
	return files
}

// objectOf returns the content of an object of a new backup.
func (s *saving) objectOf(b *snapshot.Backup, name string) []byte {
	s.Helper()
	key := strings.Join([]string{b.Cluster.Name, b.Cluster.Lineage, "snapshots", b.ID, name}, "/")
	r, err := s.catalog.Store.Open(s.Context(), key)
	if err != nil {
		s.Fatal(err)
	}
	defer r.Close()
	var out bytes.Buffer
	must.Get(out.ReadFrom(r))
	return out.Bytes()
}

// kindOf returns the kind of an error, which determines the exit code.
func kindOf(err error) error {
	for _, kind := range []error{fail.ErrUsage, fail.ErrVerification, fail.ErrUnsafe, storage.ErrUnavailable} {
		if errors.Is(err, kind) {
			return kind
		}
	}
	return nil
}
