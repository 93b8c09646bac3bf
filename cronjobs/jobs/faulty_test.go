package jobs

import (
	"context"
	"errors"
	"io"
	"iter"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

// faulty is a store whose methods a test can replace.
type faulty struct {
	storage.Store
	open func(ctx context.Context, key string) error
	list func(ctx context.Context) error
	put  func(ctx context.Context, key string) error
}

func (f *faulty) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	if f.open != nil {
		if err := f.open(ctx, key); err != nil {
			return nil, err
		}
	}
	return f.Store.Open(ctx, key)
}

func (f *faulty) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	if f.list != nil {
		if err := f.list(ctx); err != nil {
			return func(yield func(storage.Object, error) bool) { yield(storage.Object{}, err) }
		}
	}
	return f.Store.List(ctx, prefix)
}

func (f *faulty) Put(ctx context.Context, key string, r io.Reader) error {
	if f.put != nil {
		if err := f.put(ctx, key); err != nil {
			return err
		}
	}
	return f.Store.Put(ctx, key, r)
}

// through puts the faults between the workers and a store.
func (w *world) through(store string, f *faulty) {
	dir := w.dirs[store]
	w.stores.openStore = func(ctx context.Context, c config.Store, now func() time.Time, random io.Reader) (storage.Store, error) {
		s, err := NewStores().openStore(ctx, c, now, random)
		if err == nil && c.URL == dir {
			own := *f
			own.Store = s
			s = &own
		}
		return s, err
	}
}

// newStoresWorld returns a world with directories and without a cluster.
func newStoresWorld(t testing.TB, stores ...string) *world {
	w := &world{TB: t, stores: NewStores(), dirs: map[string]string{}, spool: t.TempDir()}
	w.config.Name = "production"
	for _, name := range stores {
		w.dirs[name] = t.TempDir()
		w.config.Stores = append(w.config.Stores, config.Store{Name: name, URL: w.dirs[name]})
	}
	return w
}

// hung returns a store whose calls do not end with their context, as on a mount whose server is down.
func hung(until <-chan struct{}) *faulty {
	hang := func() error { <-until; return errors.New("too late") }
	return &faulty{
		open: func(context.Context, string) error { return hang() },
		list: func(context.Context) error { return hang() },
		put:  func(context.Context, string) error { return hang() },
	}
}

// A store that hangs does not prevent reading and writing records in the others.
func TestHangingStoreDoesNotAffectOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStoresWorld(t, "hung", "sound")
		end := make(chan struct{})
		defer close(end)
		w.through("hung", hung(end))
		w.ahead.Store(int64(time.Until(aSlot.Add(time.Hour))))
		worker := w.worker()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		w.must(worker.Add(ctx, recordOf(jobname.Verify, aSlot)))
		ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if r, err := worker.Last(ctx, jobname.Verify); err != nil || !r.Slot.Equal(aSlot) {
			t.Errorf("%+v, %v", r, err)
		}
		if _, err := worker.LastEmergency(ctx, 1); err != nil || ctx.Err() != nil {
			t.Errorf("last emergency: %v", err)
		}
	})
}

// A directory that hangs on opening does not delay the others, and is not opened a second time meanwhile.
func TestDirectoryHangsOnOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStoresWorld(t, "hung", "sound")
		end := make(chan struct{})
		var tries atomic.Int32
		w.stores.openStore = func(ctx context.Context, c config.Store, now func() time.Time, random io.Reader) (storage.Store, error) {
			if c.URL == w.dirs["hung"] {
				tries.Add(1)
				<-end
			}
			return NewStores().openStore(ctx, c, now, random)
		}
		for range 3 {
			open, lost := w.worker().openStores(t.Context())
			if len(open) != 1 {
				t.Fatalf("got %d open stores, want 1; errors: %v", len(open), lost)
			}
			expect.Equal(t, "open store", open[0].name, "sound")
			if len(lost) != 1 {
				t.Fatalf("got %d errors, want 1: %+v", len(lost), lost)
			}
			expect.ErrorIs(t, lost[0], storage.ErrUnavailable)
		}
		if n := tries.Load(); n != 1 {
			t.Errorf("opened %d times", n)
		}
		close(end)
		synctest.Wait()
		if open, lost := w.worker().openStores(t.Context()); len(open) != 2 {
			t.Errorf("after it answers again: %v", lost)
		}
	})
}

// A missing directory is not created. An empty directory that had backups before is an error.
func TestStoreIsNotMounted(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.save(1)
	worker := w.worker()
	if s := worker.Observe(t.Context()).Stores[0]; s.Err != "" || len(s.Backups) != 1 {
		t.Fatalf("%+v", s)
	}

	dir := w.dirs["local"]
	w.must(os.Rename(dir, dir+"-away"))
	s := worker.Observe(t.Context()).Stores[0]
	if !strings.Contains(s.Err, "no such file") || !strings.Contains(s.Hint.Text, "mkdir -p") {
		t.Errorf("missing: %q, hint %q", s.Err, s.Hint)
	}
	if _, err := w.do(jobname.Snapshot, w.slot()); !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("snapshot: %v", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory was created: %v", err)
	}

	w.must(os.Mkdir(dir, 0o700))
	s = worker.Observe(t.Context()).Stores[0]
	expect.Contains(t, s.Err, "it is empty, but had 1 backup")
	expect.Contains(t, s.Hint, "mounted")
	expect.Equal(t, "backups shown for the empty directory", len(s.Backups), 1)

	w.must(os.Remove(dir))
	w.must(os.Rename(dir+"-away", dir))
	if s = worker.Observe(t.Context()).Stores[0]; s.Err != "" {
		t.Errorf("back: %+v", s)
	}
}

// The next refresh does not read again what an interrupted one has read.
func TestInterruptedRefreshKeepsWhatItRead(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	ids := w.save(3)
	var slow atomic.Pointer[string] // the backup that does not answer
	var asked sync.Map
	w.through("local", &faulty{open: func(ctx context.Context, key string) error {
		for _, id := range ids {
			if strings.Contains(key, id) {
				asked.Store(id, true)
			}
		}
		if id := slow.Load(); id != nil && strings.Contains(key, *id) {
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	}})

	slow.Store(&ids[2])
	worker := w.worker()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan status.Store)
	go func() { s, _, _ := worker.backups(ctx, worker.configured[0]); done <- s }()
	wait.Until(w, "two backups were read, and the third hangs", func(context.Context) error {
		all := 0
		asked.Range(func(any, any) bool { all++; return true })
		return wait.That(all == len(ids) && len(w.stores.reads) == 1, "%d of %d were requested, and %d reads are in progress",
			all, len(ids), len(w.stores.reads))
	})

	cancel()
	if s := <-done; s.Err == "" || !s.Read.IsZero() {
		t.Errorf("interrupted refresh: %+v", s)
	}

	slow.Store(&ids[0])
	wait.Until(w, "two backups are known", func(context.Context) error {
		_, all := worker.configured[0].cache.contents()
		return wait.That(len(all) == 2, "%d are known", len(all))
	})
	s, all, err := worker.backups(t.Context(), worker.configured[0]) // it would hang if it read the first one again
	expect.NoError(t, err)
	expect.Equal(t, "known backups", len(all), 3)
	if s.Read.IsZero() {
		t.Errorf("the store does not say when it was read: %+v", s)
	}
}

// A backup remains verified while its report cannot be read for a moment.
func TestBackupStaysVerifiedWhileItsReportIsUnreadable(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.save(1)
	w.mustDo(jobname.Verify, w.slot())

	var down atomic.Bool
	w.through("local", &faulty{open: func(_ context.Context, key string) error {
		if down.Load() && strings.Contains(key, "/reports/") {
			return storage.ErrUnavailable
		}
		return nil
	}})

	worker := w.worker()
	before := worker.Observe(t.Context()).Stores[0].Backups[0]
	w.mustDo(jobname.VerifySample, w.slot()) // a new report, so that the backup is read again
	down.Store(true)

	s, all, _ := worker.backups(t.Context(), worker.configured[0])
	expect.Equal(t, "rung", all[0].Rung, status.Verified)
	expect.Equal(t, "time of the verification", all[0].Verified, before.Verified)
	if s.Err == "" {
		t.Errorf("got a store without an error, want the failed read: %+v", s)
	}
}

// The daemon has read the newest backup once. Then the store still lists it, but refuses one of its objects.
func TestObservationReadsTheNewestBackupAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	newest := w.save(2)[1]

	var refused atomic.Value
	refused.Store("nothing")
	w.through("local", &faulty{open: func(_ context.Context, key string) error {
		if strings.HasSuffix(key, newest+"/"+refused.Load().(string)) {
			return storage.ErrUnavailable
		}
		return nil
	}})
	worker := w.worker()
	observe := func() status.Withheld { return worker.Observe(t.Context()).Stores[0].Withheld }

	for _, object := range []string{"db.zst", "manifest.json"} {
		refused.Store("nothing")
		expect.Equal(t, "before "+object+" is refused", observe(), status.Withheld{})

		refused.Store(object)
		first := observe()
		expect.Equal(t, object+": backup", first.ID, newest)

		w.advance(time.Minute)
		expect.Equal(t, object+": start of the failures", observe().Since, first.Since)
	}
}

// A backup whose manifest cannot be read for a moment may be that of the slot. No second one is taken.
func TestUnreadableBackupOfTheSlot(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	slot := w.slot()
	w.mustDo(jobname.Snapshot, slot)

	var down atomic.Bool
	down.Store(true)
	w.through("local", &faulty{open: func(_ context.Context, key string) error {
		if down.Load() && strings.HasSuffix(key, "manifest.json") {
			return storage.ErrUnavailable
		}
		return nil
	}})

	if _, err := w.do(jobname.Snapshot, slot); !errors.Is(err, storage.ErrUnavailable) || !strings.Contains(err.Error(), "store local") {
		t.Errorf("error %v", err)
	}

	down.Store(false)
	w.mustDo(jobname.Snapshot, slot)
	expect.Equal(t, "backups in s3", len(w.ids("s3")), 1)
	expect.Equal(t, "backups in local", w.ids("local"), w.ids("s3"))
}

// An instance that was suspended writes no manifest after its term.
func TestNoManifestAfterTerm(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	slot := w.slot()
	passive := func() error { return errPassive }

	if _, err := w.worker().Do(t.Context(), runOf(jobname.Snapshot, slot, passive)); !errors.Is(err, errPassive) {
		t.Errorf("save: %v", err)
	}
	if n := len(w.ids("s3")) + len(w.ids("local")); n != 0 {
		t.Errorf("%d manifests were written by saves", n)
	}

	both := w.config.Stores
	w.config.Stores = both[:1]
	w.mustDo(jobname.Snapshot, slot)
	w.config.Stores = both
	_, err := w.worker().Do(t.Context(), runOf(jobname.Snapshot, slot, passive))
	if !errors.Is(err, errPassive) || errors.Is(err, fail.ErrVerification) {
		t.Errorf("copy: %v", err)
	}
	if n := len(w.ids("local")); n != 0 {
		t.Errorf("%d manifests were written by copies", n)
	}
}
