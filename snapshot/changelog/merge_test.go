package changelog

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage/seal"
	"github.com/etcdha/etcdha/storage/storagetest"
)

func (w *written) merge() *Index {
	w.t.Helper()
	index, err := w.Merge(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return index
}

// A reader that is overtaken by a merge goes on in the merged object.
func TestMergeChangesNoSegment(t *testing.T) {
	w := newWritten(t)
	w.add(2*MergeAtOnce + keptSingle)

	read := 0
	err := w.Read(t.Context(), Position{Number: 1}, func(s *Segment) error {
		if read++; s.Number == 10 {
			w.merge()
		}
		return nil
	})
	if read != int(w.end.Number) || err != nil {
		t.Errorf("%d of %d segments were read: %v", read, w.end.Number, err)
	}

	files := w.files()
	if len(files) != 2+keptSingle ||
		filepath.Base(files[1]) != "000000000065-000000000128-r130-r257-20270115T080210.000Z-20270115T080417.000Z" {
		t.Errorf("files: %v", files)
	}
	w.hasAll()
	if last, err := w.read(w.index().Spans[0].Position(200)); last != w.revision || err != nil {
		t.Errorf("from the middle: revision %d, %v", last, err)
	}
}

func TestAMonthIsAboutAThousandObjects(t *testing.T) {
	rounds.FullOnly(t)
	var objects []*object
	const month = int64(31 * 24 * time.Hour / (750 * time.Millisecond))
	for number := int64(1); number <= month; number++ {
		if objects = append(objects, &object{from: number, to: number, Span: Span{Size: 8 << 10}}); number%MergeAtOnce != 0 {
			continue
		}
		recent := max(0, len(objects)-4*MergeAtOnce) // the others stay, and would make the test slow
		for _, group := range slices.Backward(groups(objects[recent:], number-keptSingle)) {
			i := slices.Index(objects[recent:], group[0]) + recent
			merged := &object{from: group[0].from, to: group[len(group)-1].to, merged: true, Span: Span{Size: group[0].Size * int64(len(group))}}
			objects = slices.Replace(objects, i, i+len(group), merged)
		}
	}
	if len(objects) > 1000+2*MergeAtOnce {
		t.Errorf("%d objects", len(objects))
	}
}

// Whichever request of a merge fails, or is confirmed and not done, no segment is lost, and the next merge completes it.
func TestMergeThroughEveryFault(t *testing.T) {
	errDisk := errors.New("the disk is on fire")
	w := newWritten(t)
	w.add(3)
	w.revision += 10 // a hole ends a group
	w.add(keptSingle)

	sound := w.Store
	original := t.TempDir()
	if err := os.CopyFS(original, os.DirFS(w.dir)); err != nil {
		t.Fatal(err)
	}

	try := func(op storagetest.Op, nth int, fault storagetest.Fault) (requests int) {
		if err := errors.Join(os.RemoveAll(filepath.Join(w.dir, "c")), os.CopyFS(w.dir, os.DirFS(original))); err != nil {
			t.Fatal(err)
		}
		faulty := storagetest.NewFaulty(sound)
		faulty.On(op, nth, fault)
		_, _ = (&Log{Store: faulty, Cluster: w.Cluster, Lineage: w.Lineage}).Merge(t.Context())

		for range 2 {
			if got := w.spans(); got != "2-7 18-49" {
				t.Fatalf("%s %d: spans %s", op, nth, got)
			}
			if last, err := w.read(Position{Number: 4}); last != 49 || err != nil {
				t.Fatalf("%s %d: revision %d, %v", op, nth, last, err)
			}
			w.merge()
		}
		if files := w.files(); len(files) != 1+keptSingle {
			t.Fatalf("%s %d: files %v", op, nth, files)
		}
		return faulty.Count(op)
	}

	for nth := 1; try(storagetest.Any, nth, storagetest.Fail(errDisk)) >= nth; {
		nth++
	}
	for _, fault := range []storagetest.Fault{
		storagetest.Lie(), storagetest.Flip(700), storagetest.Truncate(700), storagetest.FailLate(errDisk),
	} {
		try(storagetest.Put, 1, fault)
	}
}

func TestDamageIsNotMerged(t *testing.T) {
	w := newWritten(t)
	w.add(MergeAtOnce + keptSingle)
	if err := os.Truncate(w.files()[9], w.index().Spans[0].objects[9].Size-1); err != nil {
		t.Fatal(err)
	}
	index := w.merge()
	if got := w.spans(); got != "2-19 22-161" || !strings.Contains(fmt.Sprint(index.Damage), "log/000000000010 in") {
		t.Errorf("spans %s, damage %v", got, index.Damage)
	}
	if files := w.files(); !strings.Contains(files[0], "000000000001-000000000009-") || filepath.Base(files[1]) != "000000000010" {
		t.Errorf("files: %v", files[:2])
	}
}

// A server without conditional writes lets a second writer replace a segment that the first one has continued.
func TestAReplacedSegmentEndsItsSpan(t *testing.T) {
	w := newWritten(t)
	w.add(9)
	rival := *w
	w.add(MergeAtOnce + keptSingle)
	if err := os.Remove(w.files()[9]); err != nil {
		t.Fatal(err)
	}
	rival.sealing.Compression = seal.Zstd // the same revisions in other bytes
	rival.add(1)
	index := w.merge()
	if got := w.spans(); got != "2-21 24-179" || !strings.Contains(fmt.Sprint(index.Damage), "segment 11 contains the wrong hash") {
		t.Errorf("spans %s, damage %v", got, index.Damage)
	}
}

// A listing does not show that a byte of a merged object has changed.
func TestVerifyReadsEveryBody(t *testing.T) {
	w := newWritten(t)
	w.add(MergeAtOnce + keptSingle)
	w.merge()
	if size, err := w.Verify(t.Context(), 0); size == 0 || err != nil {
		t.Fatalf("%d bytes: %v", size, err)
	}
	name := w.files()[0]
	merged, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	merged[len(merged)-1] ^= 1
	if err := os.WriteFile(name, merged, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Verify(t.Context(), 0); w.index().Damage != nil || !strings.Contains(fmt.Sprint(err), filepath.Base(name)+" in ") {
		t.Errorf("error %v", err)
	}

	// Neither that nor a missing segment hides later damage.
	files := w.files()
	if err := errors.Join(os.Remove(files[3]), os.Truncate(files[6], w.index().Spans[1].objects[2].Size-1)); err != nil {
		t.Fatal(err)
	}
	_, err = w.Verify(t.Context(), 0)
	for _, name := range []string{name, files[3], files[6]} {
		if strings.Count(fmt.Sprint(err), filepath.Base(name)+" ") != 1 {
			t.Errorf("%s is not named once: %v", filepath.Base(name), err)
		}
	}
}

func TestOldestSegmentsAreRemoved(t *testing.T) {
	w := newWritten(t)
	w.add(4)
	for _, step := range []struct {
		revision int64
		left     string
	}{{3, "2-9"}, {4, "4-9"}, {100, "8-9"}} {
		if old := w.Before(w.index(), step.revision); old != nil {
			if err := old.Remove(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if got := w.spans(); got != step.left {
			t.Errorf("before revision %d: %s is left, want %s", step.revision, got, step.left)
		}
	}
}

// A reader whose backup was taken after a change of keys needs only the new ones, also from a merged object.
func TestSigningIsTurnedOn(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	w := newWritten(t)
	w.add(10)
	base := w.revision
	w.signKey, w.VerifyKeys = private, []ed25519.PublicKey{public}
	w.add(MergeAtOnce + keptSingle)
	for range 2 {
		index := w.index()
		if last, err := w.read(index.Spans[0].Position(base)); last != w.revision || errors.Join(err, index.Damage) != nil {
			t.Errorf("revision %d: %v, %v", last, err, index.Damage)
		}
		if _, err := w.read(index.Spans[0].Position(base - 1)); !errors.Is(err, fail.ErrVerification) {
			t.Errorf("an unsigned revision: %v", err)
		}
		w.merge()
	}
}
