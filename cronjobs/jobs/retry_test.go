package jobs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

var errRefused = fmt.Errorf("%w: access denied", storage.ErrUnavailable)

// attempts returns a function that makes the next attempt of one run.
func (w *world) attempts(job jobname.Name) func() error {
	worker := w.worker()
	run := cronjobs.Run{Job: job, Slot: w.slot(), Steps: new(cronjobs.Steps)}

	return func() error {
		run.Attempt++
		_, err := worker.Do(w.Context(), run)
		return err
	}
}

// refusing is a store that refuses all writes while isRefusing is set. It counts the downloads of backups.
type refusing struct {
	isRefusing atomic.Bool
	downloads  atomic.Int64
}

func (w *world) refuseWrites(store string) *refusing {
	r := new(refusing)
	r.isRefusing.Store(true)

	w.through(store, &faulty{
		open: func(_ context.Context, key string) error {
			if strings.HasSuffix(key, "db.zst") {
				r.downloads.Add(1)
			}
			return nil
		},
		put: func(context.Context, string) error {
			if r.isRefusing.Load() {
				return errRefused
			}
			return nil
		},
	})
	return r
}

func TestARetryOnlySavesTheRefusedReports(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	newest := w.save(2)[1]

	for i, job := range []jobname.Name{jobname.VerifySample, jobname.Verify, jobname.Rehearse} {
		store := w.refuseWrites("local")
		attempt := w.attempts(job)

		expect.ErrorIs(t, attempt(), errRefused)
		if store.downloads.Swap(0) == 0 {
			t.Fatalf("%s: the first attempt has downloaded nothing", job)
		}

		expect.ErrorIs(t, attempt(), errRefused)
		store.isRefusing.Store(false)
		expect.NoError(t, attempt())

		expect.Equal(t, string(job)+": downloads of the retries", store.downloads.Load(), 0)
		expect.Equal(t, string(job)+": reports of the newest backup", len(w.reports("local", newest)), i+1)
	}
}

func TestARetryRehearsesNoNewerBackup(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	first := w.save(1)[0]
	store := w.refuseWrites("local")
	attempt := w.attempts(jobname.Rehearse)
	expect.ErrorIs(t, attempt(), errRefused)

	store.isRefusing.Store(false)
	w.save(1)
	store.downloads.Store(0)
	expect.NoError(t, attempt())

	expect.Equal(t, "downloads of the retry", store.downloads.Load(), 0)
	expect.Equal(t, "reports of the first backup", len(w.reports("local", first)), 1)
}

func TestARetryNamesDamageWithoutReadingItAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	ids := w.save(2)
	w.flip(w.file("local", ids[0], "db.zst"))

	var reads atomic.Int64
	w.through("local", &faulty{open: func(_ context.Context, key string) error {
		switch {
		case strings.HasSuffix(key, ids[0]+"/db.zst"):
			reads.Add(1)
		case strings.HasSuffix(key, ids[1]+"/db.zst"):
			return errRefused
		}
		return nil
	}})

	attempt := w.attempts(jobname.Verify)
	expect.ErrorIs(t, attempt(), errRefused)
	reads.Store(0)

	expect.Contains(t, fmt.Sprint(attempt()), "backup "+ids[0]+": stored bytes: ")
	expect.Equal(t, "reads of the damaged backup", reads.Load(), 0)
	expect.Equal(t, "reports of the damaged backup", len(w.reports("local", ids[0])), 1)
}

func TestARetryLeavesTheFinishedStoreAlone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "gone", "sound")
	w.save(3)
	w.must(os.RemoveAll(w.dirs["gone"]))

	var requests atomic.Int64
	w.through("sound", &faulty{list: func(context.Context) error {
		requests.Add(1)
		return nil
	}})

	for _, job := range []jobname.Name{jobname.VerifySample, jobname.Verify, jobname.Rehearse, jobname.Prune} {
		attempt := w.attempts(job)
		expect.Contains(t, fmt.Sprint(attempt()), "store gone: ")
		if requests.Swap(0) == 0 {
			t.Fatalf("%s: the first attempt has not listed the sound store", job)
		}

		expect.Contains(t, fmt.Sprint(attempt()), "store gone: ")
		expect.Equal(t, string(job)+": listings of the sound store in the retry", requests.Swap(0), 0)
	}
}

func TestABackupInOneOfTwoStoresFailsAndIsCopiedLater(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "refusing", "sound")
	store := w.refuseWrites("refusing")
	attempt := w.attempts(jobname.Snapshot)

	for range 2 {
		expect.Contains(t, fmt.Sprint(attempt()), "was saved in sound, but part of the job failed: store refusing: ")
	}
	store.isRefusing.Store(false)
	expect.NoError(t, attempt())

	expect.Equal(t, "number of backups", len(w.ids("sound")), 1)
	expect.Equal(t, "backups in the other store", w.ids("refusing"), w.ids("sound"))
}

func TestARetryDoesNotRehearseAnotherToolsSnapshotAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	file := filepath.Join(t.TempDir(), "snapshot.db.zst")
	w.must(os.Rename(w.file("local", w.save(1)[0], "db.zst"), file))
	w.config.Foreign.Store = config.Store{Name: "theirs", URL: filepath.Dir(file)}
	w.config.Foreign.MaxAge = time.Hour

	store := w.refuseWrites("local")
	attempt := w.attempts(jobname.VerifyForeign)
	expect.ErrorIs(t, attempt(), errRefused)

	// Damage that leaves the size and the time unchanged shows whether the file is read again.
	info, err := os.Stat(file)
	w.must(err)
	w.flip(file)
	w.must(os.Chtimes(file, info.ModTime(), info.ModTime()))

	store.isRefusing.Store(false)
	expect.NoError(t, attempt())
}

func TestWaitingForWorkOnTheMembersIsNotAFailure(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	worker := w.worker()

	client := membership.Connect(worker.etcd, w.now)
	defer client.Close()
	lock, err := client.Lock(t.Context(), w.config.Endpoints, "an operator")
	w.must(err)
	defer func() { w.must(lock.Release(t.Context())) }()

	_, err = worker.Do(t.Context(), cronjobs.Run{Job: jobname.Snapshot, Slot: w.slot(), Beside: true})
	if !errors.Is(err, cronjobs.ErrBusy) {
		t.Errorf("got the error %v, want %v", err, cronjobs.ErrBusy)
	}
}
