package jobs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

// slowly is a reader that waits before each byte.
type slowly struct {
	pause time.Duration
	left  int
}

func (s *slowly) Read(p []byte) (int, error) {
	if s.left == 0 {
		return 0, io.EOF
	}
	time.Sleep(s.pause)
	s.left--
	p[0] = 'x'
	return 1, nil
}

// slowDisk is a store that needs time for each byte and for the sync.
type slowDisk struct {
	storage.Store
	each, sync time.Duration
}

func (s *slowDisk) Put(_ context.Context, _ string, r io.Reader) error {
	for {
		switch _, err := r.Read(make([]byte, 1)); {
		case errors.Is(err, io.EOF):
			time.Sleep(s.sync)
			return nil
		case err != nil:
			return err
		}
		time.Sleep(s.each)
	}
}

// A call that makes progress does not hang, however long it takes: an upload may take hours. A single read or
// write that takes too long does.
func TestSlowIsNotHanging(t *testing.T) {
	const short, long = dirIdleTimeout - time.Second, dirIdleTimeout + time.Second
	for _, c := range []struct {
		name   string
		source time.Duration
		disk   slowDisk
		hangs  bool
	}{
		{"a slow member", time.Hour, slowDisk{each: short, sync: short}, false},
		{"a disk that hangs while it writes", 0, slowDisk{each: long}, true},
		{"a sync that hangs", 0, slowDisk{sync: long}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newStoresWorld(t, "slow")
				w.stores.openStore = func(context.Context, config.Store, func() time.Time, io.Reader) (storage.Store, error) {
					return &c.disk, nil
				}
				store := w.openStore("slow").Store
				err := store.Put(t.Context(), "key", &slowly{c.source, 10})
				if c.hangs {
					expect.ErrorIs(t, err, storage.ErrUnavailable)
				} else {
					expect.ErrorIs(t, err, nil)
				}
				time.Sleep(time.Hour) // abandoned calls return
				if n := w.going("slow"); n != 0 {
					t.Errorf("later: %d calls are left", n)
				}
			})
		})
	}
}

// An interrupted call has some time to clean up. After that, it counts as hanging.
func TestInterruptedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := bucketsWorld(t)
		end := make(chan struct{})
		w.stores.openStore = func(context.Context, config.Store, func() time.Time, io.Reader) (storage.Store, error) {
			return hung(end), nil
		}
		w.config.Stores = []config.Store{{Name: "bucket", URL: "s3://b"}}
		store := w.openStore("bucket").Store
		ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
		defer cancel()
		began := time.Now()
		err := store.Put(ctx, "key", bytes.NewReader(nil))
		if took := time.Since(began); took != 24*time.Hour+hangGrace {
			t.Errorf("abandoned after %s", took)
		}
		if !errors.Is(err, storage.ErrUnavailable) || fail.Hint(err).Text != "" {
			t.Errorf("%v (hint %q)", err, fail.Hint(err))
		}
		for _, err := range store.List(t.Context(), "") {
			if !errors.Is(err, storage.ErrUnavailable) {
				t.Errorf("listed while the store hangs: %v", err)
			}
		}
		close(end)
		synctest.Wait()
		if err := store.Put(t.Context(), "key", bytes.NewReader(nil)); err == nil || err.Error() != "too late" {
			t.Errorf("after the store answers: %v", err)
		}
	})
}

// A job abandons a store that hangs after some minutes, whatever its own deadline, and continues with the
// next store.
func TestJobContinuesWithNextStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStoresWorld(t, "hung", "sound")
		end := make(chan struct{})
		defer close(end)
		w.through("hung", &faulty{open: func(context.Context, string) error { <-end; return nil }})
		w.must(os.WriteFile(filepath.Join(w.dirs["sound"], "key"), []byte("value"), 0o600))
		ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
		defer cancel()
		began, tries := time.Now(), 0
		summary, err := w.worker().forEachStore(ctx, cronjobs.Run{}, func(ctx context.Context, v *openedStore) (string, error) {
			tries++
			var data []byte
			r, err := v.Store.Open(ctx, "key")
			if err == nil {
				defer r.Close()
				data, err = io.ReadAll(r)
			}
			if _, again := v.Store.Open(ctx, "key"); err != nil && again == nil {
				t.Error("a call was made while the store hangs")
			}
			return string(data), err
		})
		hanging := "store hung: store unavailable: an earlier request has been hanging since " + began.UTC().Format(time.RFC3339)
		expect.Equal(t, "tries", tries, 2)
		if want := "sound: value"; !strings.HasSuffix(summary, want) {
			t.Errorf("got the summary %q, want the suffix %q", summary, want)
		}
		expect.Contains(t, err, hanging)
		if took := time.Since(began); took != dirIdleTimeout {
			t.Errorf("abandoned after %s", took)
		}
	})
}

// Calls to a mount that was detached and mounted again never return. The new mount is used after some time,
// and until then there are only a few attempts.
func TestStoreIsMountedAgain(t *testing.T) {
	for _, where := range []string{"open", "list"} {
		t.Run("hung in "+where, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newStoresWorld(t, "mounted")
				end := make(chan struct{})
				defer close(end)
				var anew atomic.Bool
				var tries atomic.Int32
				w.stores.openStore = func(ctx context.Context, c config.Store, now func() time.Time, random io.Reader) (storage.Store, error) {
					if anew.Load() {
						return NewStores().openStore(ctx, c, now, random)
					}
					tries.Add(1)
					if where == "open" {
						<-end
					}
					return hung(end), nil
				}
				worker := w.worker()
				look := func() error {
					_, lost := worker.openStores(t.Context())
					if len(lost) == 0 {
						_, err := w.openStore("mounted").Index(t.Context())
						return err
					}
					return lost[0]
				}
				for range 7 * 24 * 60 {
					_ = look()
					time.Sleep(time.Minute)
				}
				if n := tries.Load(); n < 5 || n > 14 {
					t.Errorf("%d attempts in a week", n)
				}
				stillHanging := look()
				expect.Contains(t, stillHanging, "an earlier request has been hanging since ")
				expect.Contains(t, fail.Hint(stillHanging), "mount")
				anew.Store(true)
				time.Sleep(8 * 24 * time.Hour)
				_ = look() // the attempt
				synctest.Wait()
				if err := look(); err != nil {
					t.Errorf("mounted again: %v", err)
				}
			})
		})
	}
}

// A new worker knows the hanging calls of a closed one.
func TestHangingStoreAfterReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newStoresWorld(t, "hung")
		end := make(chan struct{})
		defer close(end)
		w.through("hung", hung(end))
		worker := w.worker()
		open, _ := worker.openStores(t.Context())
		w.stores.addUsers(w.config.Stores, -1) // as Close does, which the test's end calls
		defer w.stores.addUsers(w.config.Stores, 1)
		w.referenced()
		if _, err := open[0].Store.Open(t.Context(), "key"); !errors.Is(err, storage.ErrUnavailable) {
			t.Errorf("%v", err)
		}
		w.referenced()
		if _, lost := w.worker().openStores(t.Context()); len(lost) != 1 || !strings.Contains(lost[0].Error(),
			"an earlier request has been hanging since ") {
			t.Errorf("lost %v", lost)
		}
	})
}
