package snapshot_test

import (
	"bytes"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// holding is a backup that is held and released, each time a second later.
type holding struct {
	testing.TB
	store   *memory
	catalog *snapshot.Catalog
	clock   *clock
	random  byte
}

func newHolding(t testing.TB) *holding {
	store, c, _ := reported(t)
	return &holding{TB: t, store: store, catalog: c, clock: newClock()}
}

// backup reads the backup from the store again.
func (h *holding) backup() *snapshot.Backup {
	backups, _ := list(h, h.catalog)
	return backups[0]
}

func (h *holding) hold() {
	b := h.backup()
	h.random++
	hold := snapshot.Hold{Time: h.clock.Now(), Reason: "audit", Etcdha: "v1"}
	must.Do(h.catalog.Hold(h.Context(), b, hold, bytes.NewReader([]byte{0, h.random})))
	h.wantHeld(b, true)
}

func (h *holding) release() {
	b := h.backup()
	must.Do(h.catalog.Release(h.Context(), b, snapshot.Hold{Time: h.clock.Now(), Reason: "over", Etcdha: "v1"}))
	h.wantHeld(b, false)
}

// wantHeld checks the given backup and that in the store.
func (h *holding) wantHeld(b *snapshot.Backup, want bool) {
	h.Helper()
	if b.Held() != want || h.backup().Held() != want {
		h.Errorf("held %t, in the store %t; want %t", b.Held(), h.backup().Held(), want)
	}
}

func (h *holding) names() []string {
	var names []string
	for _, key := range h.store.keys() {
		if path.Base(path.Dir(key)) == "holds" {
			names = append(names, path.Base(key))
		}
	}
	return names
}

// A release ends all holds that it has seen. Clocks do not matter.
func TestHoldsAddUpAndAreReleasedTogether(t *testing.T) {
	h := newHolding(t)
	h.wantHeld(h.backup(), false)

	h.hold()
	h.hold()
	h.release()
	h.hold() // again
	if want := []string{
		"20261120T235211Z-0001-hold.json", "20261120T235211Z-0001-release.json",
		"20261120T235212Z-0002-hold.json", "20261120T235212Z-0002-release.json",
		"20261120T235214Z-0003-hold.json",
	}; !slices.Equal(h.names(), want) {
		t.Errorf("holds %q", h.names())
	}

	h.clock.now = start.AddDate(-1, 0, 0) // a wrong clock
	h.hold()
	h.release()
	if n := len(h.names()); n != 8 {
		t.Errorf("%d records: %q", n, h.names())
	}

	h.release() // nothing to release
	if n := len(h.names()); n != 8 {
		t.Errorf("%d records: %q", n, h.names())
	}
}

// A hold that a release has not seen stays.
func TestReleaseEndsOnlyKnownHolds(t *testing.T) {
	h := newHolding(t)
	h.hold()
	seen := h.backup()
	h.hold()
	must.Do(h.catalog.Release(t.Context(), seen, snapshot.Hold{Time: h.clock.Now()}))
	if seen.Held() || !h.backup().Held() {
		t.Errorf("held %t, in the store %t", seen.Held(), h.backup().Held())
	}
}

func TestManyHoldAndReleaseAtOnce(t *testing.T) {
	h := newHolding(t)

	var people sync.WaitGroup
	for i := range byte(8) {
		b := h.backup()
		people.Go(func() {
			must.Do(h.catalog.Hold(t.Context(), b, snapshot.Hold{Time: start}, bytes.NewReader([]byte{1, i})))
		})
	}
	people.Wait()
	if b := h.backup(); !b.Held() || len(h.names()) != 8 {
		t.Errorf("held %t by %q", b.Held(), h.names())
	}

	for range 8 {
		b := h.backup()
		people.Go(func() {
			must.Do(h.catalog.Release(t.Context(), b, snapshot.Hold{Time: h.clock.Now()}))
			if b.Held() {
				t.Error("a release leaves it held")
			}
		})
	}
	people.Wait()
	h.wantHeld(h.backup(), false)
	if len(h.names()) != 16 {
		t.Errorf("records %q", h.names())
	}
}

func TestAHeldBackupIsNotPruned(t *testing.T) {
	store := january()
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	backups, _ := list(t, c)
	must.Do(c.Hold(t.Context(), backups[0], snapshot.Hold{Time: start}, bytes.NewReader([]byte{1, 2})))
	// A damaged hold counts as well, because it was not released.
	store.objects[keyOf(backups[1].Manifest, "holds/20260101T000000Z-0001-hold.json")] = []byte("{")
	p := plan(t, c)
	expect.Equal(t, "days kept", days(p, true), "04 02 01")
	for _, i := range []int{2, 3} {
		if reasons := p.Decisions[i].Reasons; !slices.Contains(reasons, "held") {
			t.Errorf("decision %d has the reasons %q, want held among them", i, reasons)
		}
	}
	must.Do(c.Release(t.Context(), backups[0], snapshot.Hold{Time: start}))
	if p := plan(t, c); days(p, true) != "04 02" {
		t.Errorf("after the release it keeps %s", days(p, true))
	}
}

func TestAHoldThatCannotBeKeptIsAnError(t *testing.T) {
	h := newHolding(t)
	h.hold()

	h.catalog.Store = liar(h.store, nil)
	b := h.backup()
	if err := h.catalog.Release(t.Context(), b, snapshot.Hold{Time: start}); err == nil || !b.Held() {
		t.Errorf("release: held %t, error %v", b.Held(), err)
	}

	h.catalog.Store = &faulty{Store: h.store, put: nil, open: brokenAt(h.store, "20261120T235211Z-0707-hold.json", errDown).open}
	err := h.catalog.Hold(t.Context(), b, snapshot.Hold{Time: start}, bytes.NewReader([]byte{7, 7}))
	if !errors.Is(err, errDown) ||
		!strings.HasPrefix(err.Error(), "cannot save a marker (such as a hold) for backup "+b.ID+": ") {
		t.Errorf("hold that cannot be read back: %v", err)
	}
	err = h.catalog.Hold(t.Context(), b, snapshot.Hold{Time: start}, io.LimitReader(bytes.NewReader([]byte{1}), 1))
	if err == nil || !strings.Contains(err.Error(), "random") {
		t.Errorf("without random bytes: %v", err)
	}

	// A hold never replaces another one.
	h.catalog.Store = h.store
	at := h.clock.Now().Add(-time.Second)
	for i, want := range []bool{true, false} {
		if err := h.catalog.Hold(t.Context(), b, snapshot.Hold{Time: at}, bytes.NewReader([]byte{9, 9})); (err == nil) != want {
			t.Errorf("hold %d of one name: %v", i, err)
		}
	}
}
