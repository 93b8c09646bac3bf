package jobs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/status/jobname"
)

// world has a real cluster, stores, and a clock that can be set forward.
type world struct {
	testing.TB
	cluster *throwaway.Cluster
	client  *clientv3.Client // of the first member
	config  config.Cluster
	dirs    map[string]string // of the stores that are directories, by name
	spool   string
	random  *random
	stores  *Stores
	ahead   atomic.Int64 // a duration; a capture reads it while the test moves the clock
	log     strings.Builder
}

// random returns the same bytes in each run, and can be read concurrently.
type random struct {
	mu     sync.Mutex
	source *rand.ChaCha8
}

func (r *random) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.source.Read(p)
}

// newWorld starts a cluster with some keys, and creates a directory for each store.
func newWorld(t testing.TB, members int, stores ...string) *world {
	t.Helper()
	w := &world{
		TB:     t,
		stores: NewStores(),
		dirs:   map[string]string{},
		spool:  t.TempDir(),
		random: &random{source: rand.NewChaCha8([32]byte{})},
	}

	c := etcdtest.Cluster(t, throwaway.Options{Members: members, Token: "jobs", Quota: 64 << 20})
	w.cluster = c
	var err error
	w.client, err = c.Config().Dial(c.Members[0].ClientURL)
	w.must(err)
	t.Cleanup(func() { w.client.Close() })
	for i := range 50 {
		w.put(fmt.Sprintf("/registry/pods/default/pod-%d", i), strings.Repeat("k8s\x00 pod ", 100))
	}

	etcd := c.Config()
	w.config = config.Cluster{
		Name: "production", Endpoints: etcd.Endpoints, CACert: etcd.CACert, Cert: etcd.Cert, Key: etcd.Key,
		Keep: retention.Policy{Last: 2, Location: time.UTC}, Sample: 0.4, Rehearsal: config.Rehearsal{Members: 1},
	}
	for _, name := range stores {
		w.dirs[name] = filepath.Join(t.TempDir(), "backups")
		w.must(os.Mkdir(w.dirs[name], 0o700))
		w.config.Stores = append(w.config.Stores, config.Store{Name: name, URL: w.dirs[name]})
	}
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) put(key, value string) {
	w.Helper()
	wait.Etcd(w, func(ctx context.Context) (*clientv3.PutResponse, error) { return w.client.Put(ctx, key, value) })
}

func (w *world) now() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) }

func (w *world) advance(d time.Duration) { w.ahead.Add(int64(d)) }

// slot returns a new slot that has just begun, in whole seconds.
func (w *world) slot() time.Time {
	w.advance(2 * time.Second) // so that each slot has its own second
	return w.now().Truncate(time.Second)
}

// worker returns a worker of the cluster with its current configuration.
func (w *world) worker() *Worker {
	w.Helper()
	worker, err := New(w.config, w.options())
	w.must(err)
	worker.etcd.DialTimeout = wait.Patience // a login waits for a write
	w.Cleanup(worker.Close)
	return worker
}

func (w *world) options() Options {
	return Options{
		Instance: "node-1", SpoolDir: w.spool, Stores: w.stores, MemberCommand: etcdtest.Command(w), Version: "test",
		Now: w.now, Random: w.random, Log: slog.New(slog.NewTextHandler(&w.log, nil)),
	}
}

// do runs a job for a slot.
func (w *world) do(job jobname.Name, slot time.Time) (string, error) {
	w.Helper()
	return w.worker().Do(w.Context(), cronjobs.Run{Job: job, Slot: slot, Attempt: 1, MayAct: func() error { return nil }})
}

// mustDo runs a job that has to succeed.
func (w *world) mustDo(job jobname.Name, slot time.Time) string {
	w.Helper()
	summary, err := w.do(job, slot)
	if err != nil {
		w.Fatalf("%s: %v\n%s", job, err, &w.log)
	}
	return summary
}

// save takes n backups, each for its own slot, and returns their ids.
func (w *world) save(n int) []string {
	w.Helper()
	var ids []string
	for range n {
		id, _, _ := strings.Cut(w.mustDo(jobname.Snapshot, w.slot()), ",")
		ids = append(ids, id)
	}
	return ids
}

// openStore opens a store directly.
func (w *world) openStore(store string) *openedStore {
	w.Helper()
	worker := w.worker()
	i := slices.IndexFunc(worker.configured, func(s *configuredStore) bool { return s.config.Name == store })
	v, err := worker.openStore(w.Context(), worker.configured[i])
	w.must(err)
	return v
}

// backups returns the backups in a store, oldest first.
func (w *world) backups(store string) []*snapshot.Backup {
	w.Helper()
	all, problems, err := w.openStore(store).List(w.Context())
	w.must(err)
	for _, p := range problems {
		w.Errorf("%s in %s cannot be read: %v", p.ID, store, p.Err)
	}
	return all
}

// ids returns the ids of the backups in a store, oldest first.
func (w *world) ids(store string) []string {
	w.Helper()
	var ids []string
	for _, b := range w.backups(store) {
		ids = append(ids, b.ID)
	}
	return ids
}

// file returns the only file in a store whose path contains all parts.
func (w *world) file(store string, parts ...string) string {
	w.Helper()
	var found []string
	w.must(filepath.WalkDir(w.dirs[store], func(path string, d fs.DirEntry, err error) error {
		fits := err == nil && !d.IsDir()
		for _, part := range parts {
			fits = fits && strings.Contains(path, part)
		}
		if fits {
			found = append(found, path)
		}
		return err
	}))
	if len(found) != 1 {
		w.Fatalf("files with %q in %s: %q", parts, store, found)
	}
	return found[0]
}

// flip changes a bit in the middle of a file.
func (w *world) flip(file string) {
	w.Helper()
	data, err := os.ReadFile(file)
	w.must(err)
	data[len(data)/2] ^= 0x10
	w.must(os.WriteFile(file, data, 0o600))
}

// reports returns the names of the reports of a backup, oldest first.
func (w *world) reports(store, id string) []string {
	w.Helper()
	found, err := filepath.Glob(filepath.Join(w.dirs[store], "production", "*", "snapshots", id, "reports", "*"))
	w.must(err)
	var names []string
	for _, name := range found {
		_, name, _ = strings.Cut(filepath.Base(name), "-")
		names = append(names, name)
	}
	return names
}

// kindOf returns the kind of failure of an error.
func kindOf(err error) string {
	if k, ok := errors.AsType[cronjobs.KindError](err); ok {
		return k.Kind()
	}
	return ""
}
