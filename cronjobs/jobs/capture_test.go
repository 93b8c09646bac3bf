package jobs

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

// captures are the running captures of a worker.
type captures struct {
	w        *world
	stop     func()
	turn     sync.Mutex
	complete sync.Map // by store
}

// capture starts the captures of the configuration.
func (w *world) capture(worker *Worker) *captures {
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	c := &captures{w: w, stop: func() { cancel(); running.Wait() }}
	w.Cleanup(c.stop)
	for _, store := range w.config.Capture {
		running.Go(func() {
			if err := worker.Capture(ctx, c.run(store)); err != nil && ctx.Err() == nil {
				w.Errorf("capture into %s: %v", store, err)
			}
		})
	}
	return c
}

func (c *captures) run(store string) cronjobs.CaptureRun {
	return cronjobs.CaptureRun{
		Store: store, MayAct: func() error { return nil },
		InTurn: func(ctx context.Context, save func(context.Context) error) error {
			c.turn.Lock()
			defer c.turn.Unlock()
			return save(ctx)
		},
		Report: func(complete time.Time, _, _ error) { c.complete.Store(store, complete) },
	}
}

// write changes a key, and waits until the stores have that.
func (c *captures) write(stores ...string) {
	c.w.Helper()
	c.w.put("/registry/leases/node", "renewed")
	written := c.w.now()
	for _, store := range stores {
		wait.Until(c.w, store+" has the change", func(context.Context) error {
			complete, ok := c.complete.Load(store)
			return wait.That(ok && complete.(time.Time).After(written), "it is complete up to %v, and the change is of %v", complete, written)
		})
	}
}

// compact writes, and compacts the history including that.
func (w *world) compact() {
	w.Helper()
	w.put("/registry/leases/node", "lost")
	w.put("/registry/leases/node", "lost as well")
	last := wait.Etcd(w, func(ctx context.Context) (*clientv3.PutResponse, error) {
		return w.client.Put(ctx, "compact_rev_key", "")
	})
	_, err := w.client.Compact(w.Context(), last.Header.Revision)
	w.must(err)
}

// Each store gets the backups that its log needs, of one lineage. A hole is seen, and prune removes what is older than the moments.
func TestCapture(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local", "plain")
	w.config.Capture, w.config.Keep = []string{"s3", "local"}, retention.Policy{Moments: time.Hour, Location: time.UTC}
	worker := w.worker()
	session := func() []status.Store {
		c := w.capture(worker)
		defer c.stop()
		c.write("s3", "local")
		c.write("s3", "local")
		return worker.Observe(t.Context()).Stores
	}
	session()
	seen := session()
	s3, local := w.backups("s3"), w.backups("local")
	if len(s3) != 1 {
		t.Fatalf("got %d backups in s3, want 1: %+v", len(s3), s3)
	}
	if len(local) != 1 {
		t.Fatalf("got %d backups in local, want 1: %+v", len(local), local)
	}
	if got, want := local[0].Cluster.Lineage, s3[0].Cluster.Lineage; got != want {
		t.Fatalf("got the lineage %s in local, want %s as in s3", got, want)
	}
	first := seen[0]
	expect.Equal(t, "holes after two captures", first.Log.Holes, nil)
	expect.Equal(t, "log is behind", first.Log.Behind(), false)
	if len(first.History) != 1 {
		t.Fatalf("got %d periods of history, want 1: %+v", len(first.History), first.History)
	}
	// A segment can have a write from after the moment up to which it is known to be complete.
	if until := first.History[0].Until; until.Before(first.Log.Until) {
		t.Errorf("the history ends at %v, want it to cover the log until %v", until, first.Log.Until)
	}
	if finished := first.Backups[0].Finished; !first.Log.Until.After(finished) {
		t.Errorf("the log ends at %v, want it to end after the backup at %v", first.Log.Until, finished)
	}
	if s := seen[2]; !s.Log.Read.IsZero() || len(s.Backups) != 0 {
		t.Errorf("a store without capture: %+v", s)
	}

	w.compact()
	w.advance(30 * time.Minute)
	s := session()[1]
	expect.Equal(t, "backups after a compaction", len(s.Backups), 2)
	expect.Equal(t, "periods of history after a compaction", len(s.History), 2)
	if len(s.Log.Holes) != 1 {
		t.Fatalf("got %d holes after a compaction, want 1: %+v", len(s.Log.Holes), s.Log.Holes)
	}
	if got := s.Log.Holes[0].Length(); got < 29*time.Minute {
		t.Errorf("got a hole of %v, want at least 29 minutes", got)
	}
	expect.Equal(t, "start of the log after the hole", s.Log.Since, s.Log.Holes[0].Until)
	if summary := w.mustDo(jobname.Prune, w.slot()); strings.Contains(summary, "changes") {
		t.Errorf("within the hour: %s", summary)
	}

	w.advance(2 * time.Hour)
	session()
	w.save(1)
	summary, err := worker.Do(t.Context(), cronjobs.Run{Job: jobname.Prune})
	expect.ErrorIs(t, err, nil)
	if want := "s3: 1 backup removed, 2 left, changes of revisions 5"; !strings.HasPrefix(summary, want) {
		t.Errorf("got the summary %q, want the prefix %q", summary, want)
	}
	expect.Omits(t, summary, "leftover")
	pruned := worker.Observe(t.Context()).Stores[1]
	expect.Equal(t, "holes after the prune", pruned.Log.Holes, nil)
	expect.Equal(t, "periods of history after the prune", len(pruned.History), 1)
	expect.Equal(t, "damage after the prune", pruned.Log.Damage, "")
}

// A backup for a cluster whose history went back begins a lineage, with the same name in each store. No backup is taken if one
// was stored while the capture waited for its turn.
func TestBackupsOfACapture(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	asked := w.now()
	w.save(1)
	worker := w.worker()

	for _, newLineage := range []bool{false, true} {
		for _, s := range worker.configured {
			c := &storeCapture{Worker: worker, store: s, run: cronjobs.CaptureRun{MayAct: func() error { return nil }}}
			w.must(c.save(t.Context(), asked, newLineage))
		}
	}

	s3, local := w.backups("s3"), w.backups("local")
	if len(s3) != 2 {
		t.Fatalf("got %d backups in s3, want 2: %+v", len(s3), s3)
	}
	if len(local) != 2 {
		t.Fatalf("got %d backups in local, want 2: %+v", len(local), local)
	}
	if s3[1].Cluster.Lineage == s3[0].Cluster.Lineage {
		t.Errorf("both backups have the lineage %s, want a new one for the second", s3[0].Cluster.Lineage)
	}
	expect.Equal(t, "new lineage in local", local[1].Cluster.Lineage, s3[1].Cluster.Lineage)
}

// A store that hangs delays neither the capture into another one, nor the end.
func TestCaptureBesideAHangingStore(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "nfs", "local")
	w.config.Capture, w.stores.grace = []string{"nfs", "local"}, time.Second
	w.save(1)
	w.through("nfs", hung(t.Context().Done()))
	c := w.capture(w.worker())
	c.write("local")
	c.stop()
}

// The configuration names one member. When that is down, the capture goes on through the others.
func TestCaptureThroughOtherMembers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, "local")
	w.config.Capture, w.config.Endpoints = []string{"local"}, []string{w.cluster.Members[2].ClientURL}
	worker := w.worker()
	worker.etcd.DialTimeout = dialTimeout // one member will not answer
	wait.Until(w, "the members are seen", func(context.Context) error {
		seen := worker.ObserveMembers(t.Context())
		return wait.That(seen.Err == "", "%s", seen.Err)
	})
	c := w.capture(worker)
	c.write("local")
	w.cluster.KillMember(w.cluster.Members[2])
	c.write("local")

	c.stop()
	seen, err := worker.observe(t.Context())
	w.must(err)
	seen.ClusterID++ // as if another cluster had taken their addresses
	worker.finder.Learn(seen)
	if got := worker.usableEndpoints(t.Context()); !slices.Equal(got, w.config.Endpoints) {
		t.Errorf("the capture would use %v", got)
	}
}

// locking is a store that locks every object.
type locking struct{ storage.Store }

func (locking) Delete(context.Context, string) error { return storage.ErrLocked }

func TestCaptureRefusesALockedStore(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "locked")
	w.stores.openStore = func(ctx context.Context, c config.Store, now func() time.Time, random io.Reader) (storage.Store, error) {
		s, err := NewStores().openStore(ctx, c, now, random)
		return locking{s}, err
	}
	err := w.worker().Capture(t.Context(), new(captures).run("locked"))
	if !errors.Is(err, fail.ErrUsage) || !strings.Contains(err.Error(), "locks its objects") {
		t.Errorf("error %v", err)
	}
}

// A log that is up to date is read every five minutes, and one that is behind with each observation. Damage is seen.
func TestObserveLog(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.config.Capture = []string{"local"}
	var reads atomic.Int64
	w.through("local", &faulty{open: func(_ context.Context, key string) error {
		if strings.HasSuffix(key, "/log/000000000001") {
			reads.Add(1)
		}
		return nil
	}})

	c := w.capture(w.worker())
	for range 3 {
		c.write("local")
	}
	c.stop()

	worker := w.worker()
	var got []string
	for _, pause := range []time.Duration{0, 3 * time.Minute, 3 * time.Minute, time.Minute} {
		w.advance(pause)
		reads.Store(0)
		s := worker.Observe(t.Context()).Stores[0]
		got = append(got, fmt.Sprint(reads.Load(), s.Log.Behind()))
	}
	if want := "2 false, 0 false, 1 true, 1 true"; strings.Join(got, ", ") != want { // the first also asks for a restore
		t.Errorf("reads, and whether it is behind: %q, want %s", got, want)
	}

	w.must(os.Remove(w.file("local", "/log/000000000002")))
	if s := worker.Observe(t.Context()).Stores[0]; !strings.Contains(s.Log.Damage, "log/000000000002 is missing") {
		t.Errorf("without a segment: %+v", s)
	}
}

// The backup after a hole is lost, so that the changes after it cannot be restored.
func TestObserveLogWithoutItsBackup(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.config.Capture = []string{"local"}
	for range 2 {
		w.compact()
		c := w.capture(w.worker())
		c.write("local")
		c.stop()
	}
	w.must(os.RemoveAll(filepath.Dir(w.file("local", w.backups("local")[1].ID, "manifest.json"))))
	if s := w.worker().Observe(t.Context()).Stores[0]; !s.Log.Broken || s.Log.Damage == "" {
		t.Errorf("%+v", s.Log)
	}
}

// newWorldWithLog returns a world whose store local has a backup and one captured change.
func newWorldWithLog(t *testing.T) *world {
	t.Helper()
	w := newWorld(t, 1, "local")
	w.config.Capture = []string{"local"}
	c := w.capture(w.worker())
	c.write("local")
	c.stop()
	return w
}

// A log that cannot be read does not hide the backups beside it.
func TestObserveUnreadableLog(t *testing.T) {
	t.Parallel()
	w := newWorldWithLog(t)
	w.through("local", &faulty{open: func(_ context.Context, key string) error {
		if strings.Contains(key, "/log/") {
			return storage.ErrUnavailable
		}
		return nil
	}})
	s := w.worker().Observe(t.Context()).Stores[0]
	expect.Equal(t, "error of the store", s.Err, "")
	expect.Equal(t, "number of backups", len(s.Backups), 1)
	expect.Equal(t, "error of the log", s.Log.Err, "store unavailable")
}

// The job verify finds a changed byte in the log, which no listing shows.
func TestVerifyReadsTheLog(t *testing.T) {
	t.Parallel()
	w := newWorldWithLog(t)
	if summary := w.mustDo(jobname.Verify, w.slot()); !strings.Contains(summary, " of changes intact, ") {
		t.Errorf("summary %q", summary)
	}
	name := w.file("local", "/log/000000000001")
	segment, err := os.ReadFile(name)
	w.must(err)
	segment[len(segment)-1] ^= 1
	w.must(os.WriteFile(name, segment, 0o600))
	_, err = w.do(jobname.Verify, w.slot())
	if !errors.Is(err, fail.ErrVerification) {
		t.Fatalf("got the error %v, want %v", err, fail.ErrVerification)
	}
	expect.Equal(t, "kind of the error", kindOf(err), status.KindChanges)
	expect.Contains(t, err, "/log/000000000001 in ")
}

// A store that is kept for long follows a directory that is mounted anew, unless that has lost the backups.
func TestReopenedStore(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.config.Capture = []string{"local"}
	w.save(1)
	worker, dir := w.worker(), w.dirs["local"]
	worker.Observe(t.Context())
	s := &reopeningStore{worker: worker, configured: worker.configured[0]}
	w.must(s.Put(t.Context(), "first", strings.NewReader("1")))
	w.must(os.Rename(dir, dir+"-old"))
	w.must(os.Mkdir(dir, 0o700))
	w.advance(reopenAfter)
	if err := s.Put(t.Context(), "second", strings.NewReader("2")); !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("into an empty disk: %v", err)
	}
	w.must(os.CopyFS(dir, os.DirFS(dir+"-old")))
	w.must(s.Put(t.Context(), "second", strings.NewReader("2")))
	w.file("local", "second") // fails unless the file exists
}
