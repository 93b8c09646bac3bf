package changelog

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/seal"
)

// written is a log in a directory, in which revision n was received at second n.
type written struct {
	*Log
	t        testing.TB
	dir      string
	end      Header
	revision int64
	sealing  seal.Options
	signKey  ed25519.PrivateKey
}

func newWritten(t testing.TB) *written {
	dir := t.TempDir()
	store, err := file.Open(t.Context(), &url.URL{Scheme: "file", Path: dir}, false)
	if err != nil {
		t.Fatal(err)
	}
	return &written{
		Log:      &Log{Store: store, Cluster: "c", Lineage: "1-2"},
		t:        t,
		dir:      dir,
		revision: 1,
		sealing:  seal.Options{Compression: seal.None},
	}
}

func second(n int64) time.Time { return time.Unix(1_800_000_000+n, 0).UTC() }

// next returns a segment with the next revisions. Each puts one key and deletes another one.
func (w *written) next(revisions int) *Segment {
	s := &Segment{Header: Header{First: w.revision + 1, Last: w.revision + int64(revisions), Since: second(w.revision + 1)}}
	s.Until = second(s.Last)
	for revision := s.First; revision <= s.Last; revision++ {
		put := &mvccpb.KeyValue{
			Key:            []byte("put"),
			Value:          fmt.Append(nil, revision),
			CreateRevision: 2,
			ModRevision:    revision,
			Version:        revision - 1,
			Lease:          7,
		}
		events, _ := AppendEvent(nil, &mvccpb.Event{Kv: put})
		events, _ = AppendEvent(events, &mvccpb.Event{
			Type: mvccpb.Event_DELETE,
			Kv:   &mvccpb.KeyValue{Key: []byte("gone"), ModRevision: revision},
		})
		s.Records = AppendRevision(s.Records, second(revision), events)
	}
	return s
}

// add appends segments of two revisions.
func (w *written) add(segments int) {
	w.t.Helper()
	for range segments {
		s := w.next(2)
		if err := w.Append(w.t.Context(), w.end, s, w.sealing, w.signKey); err != nil {
			w.t.Fatal(err)
		}
		w.end, w.revision = s.Header, s.Last
	}
}

func (w *written) files() []string {
	names, _ := filepath.Glob(filepath.Join(w.dir, "c", "1-2", "log", "[0-9]*"))
	return names
}

func (w *written) index() *Index {
	w.t.Helper()
	index, err := w.Index(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return index
}

// spans describes the index.
func (w *written) spans() (text string) {
	for _, s := range w.index().Spans {
		text += fmt.Sprintf("%d-%d ", s.First, s.Last)
	}
	return strings.TrimSpace(text)
}

// read returns the last revision that can be read from a position on, and checks that none is missing or changed before it.
func (w *written) read(from Position) (last int64, _ error) {
	err := w.Read(w.t.Context(), from, func(s *Segment) error {
		return s.ForEach(func(r Record) error {
			if deleted := len(r.Key) == 18; !deleted {
				if !bytes.Contains(r.Value, fmt.Append(nil, r.Revision)) {
					w.t.Errorf("revision %d has the value %q, want the revision in it", r.Revision, r.Value)
				}
				if r.Parsed.Lease != 7 {
					w.t.Errorf("revision %d has the lease %d, want 7", r.Revision, r.Parsed.Lease)
				}
				if last > 0 && r.Revision != last+1 {
					w.t.Errorf("got revision %d after %d, want %d", r.Revision, last, last+1)
				}
			}
			last = r.Revision
			return nil
		})
	})
	return last, err
}

func (w *written) hasAll() {
	w.t.Helper()
	if last, err := w.read(Position{Number: 1}); last != w.revision || err != nil {
		w.t.Errorf("the log can be read up to revision %d of %d: %v", last, w.revision, err)
	}
}

func TestRecordsAreThoseOfEtcd(t *testing.T) {
	w := newWritten(t)
	s := w.next(1)
	s.Notes = Notes{TTL: map[int64]int64{7: 60}, Leases: map[int64]int64{}, CompactRevision: 1, HashKV: &Hash{Hash: 9, Revision: 2}}
	if err := w.Append(t.Context(), Header{}, s, seal.Options{}, nil); err != nil {
		t.Fatal(err)
	}

	var got []string
	err := w.Poll(t.Context(), Position{Number: 1}, func(s *Segment) error {
		got = append(got, fmt.Sprint(s.TTL, s.Leases != nil, s.CompactRevision, *s.HashKV))
		return s.ForEach(func(r Record) error {
			got = append(got, fmt.Sprintf("%x %x %d", r.Key, r.Value, r.Received.Unix()))
			return nil
		})
	})

	want := []string{
		"map[7:60] true 1 {9 2 0}",
		"00000000000000025f0000000000000000 0a037075741002180220012a01323007 1800000002",
		"00000000000000025f000000000000000174 0a04676f6e65 1800000002",
	}
	if err != nil {
		t.Errorf("%q, %v", got, err)
	} else if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("records (-want +got):\n%s", diff)
	}
}

// The file was written by the rules of docs/store-format.md, without this package. It must stay readable.
func TestFormat1(t *testing.T) {
	w := newWritten(t)
	data, err := os.ReadFile("testdata/format1")
	if err == nil {
		err = w.Store.Put(t.Context(), w.key(1), bytes.NewReader(data))
	}
	if err != nil {
		t.Fatal(err)
	}
	w.revision = 2
	w.hasAll()
}

func TestOnlyOneOfTwoWritersSucceeds(t *testing.T) {
	w := newWritten(t)
	w.add(2)
	rival := *w
	w.add(1)
	if err := rival.Append(t.Context(), rival.end, rival.next(5), seal.Options{}, nil); !errors.Is(err, storage.ErrExist) {
		t.Errorf("the second writer: %v", err)
	}
	rival.end, rival.revision = rival.index().End, w.revision
	rival.add(1)
	rival.hasAll()
}

// Every changed byte and every lost end of a segment is found, before any of its records is returned.
func TestEveryDamageIsNamed(t *testing.T) {
	for _, compression := range []seal.Compression{seal.None, seal.Zstd} {
		w := newWritten(t)
		w.sealing.Compression = compression
		w.add(3)
		name := w.files()[1]
		whole, _ := os.ReadFile(name)
		for i := 0; i < len(whole); i += rounds.Of(1, 17) {
			flipped := bytes.Clone(whole)
			flipped[i] ^= 1 << (i % 8)
			for _, damaged := range [][]byte{flipped, whole[:i]} {
				if err := os.WriteFile(name, damaged, 0o600); err != nil {
					t.Fatal(err)
				}
				what := fmt.Sprintf("%s, byte %d of %d", compression, i, len(damaged))
				last, err := w.read(Position{Number: 1})
				if last != 3 {
					t.Fatalf("%s: read up to revision %d, want 3; error %v", what, last, err)
				}
				if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), "log/000000000002 in") {
					t.Fatalf("%s: got %v, want a verification error that names segment 2", what, err)
				}
			}
		}
	}
}

func TestSegmentsOfAnotherLogAreRefused(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	for name, test := range map[string]struct {
		change func(other *written)
		want   string
	}{
		"another chain": {func(other *written) { other.sealing.Compression = seal.Zstd },
			"contains the wrong hash for the previous segment"},
		"another lineage": {func(other *written) { other.Lineage = "1-3" }, `belongs to another lineage, "1-3"`},
		"no signature":    {func(other *written) { other.signKey = nil }, "not signed by any"},
	} {
		t.Run(name, func(t *testing.T) {
			w, other := newWritten(t), newWritten(t)
			w.signKey, other.signKey, w.VerifyKeys = private, private, []ed25519.PublicKey{public}
			if name == "no signature" { // on the same chain
				other.add(1)
			}
			test.change(other)
			w.add(3)
			other.add(2)
			w.hasAll()
			if err := os.Rename(filepath.Join(other.dir, other.key(2)), w.files()[1]); err != nil {
				t.Fatal(err)
			}
			last, err := w.read(Position{Number: 1})
			expect.Equal(t, "last revision read", last, 3)
			expect.ErrorIs(t, err, fail.ErrVerification)
			expect.Contains(t, err, test.want)
		})
	}
}

func TestSpansEndAtHolesAndDamage(t *testing.T) {
	w := newWritten(t)
	w.add(2)
	w.revision += 10
	w.add(4)
	if err := errors.Join(os.Remove(w.files()[3]), os.WriteFile(filepath.Join(w.dir, w.prefix(), "7"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	index := w.index()
	if got, want := w.spans(), "2-5 16-17 20-23"; got != want {
		t.Fatalf("got the spans %q, want %q", got, want)
	}
	expect.ErrorIs(t, index.Spans[0].Damage, nil)
	expect.Contains(t, index.Spans[1].Damage, "log/000000000004 is missing")
}

func TestReadingsAt(t *testing.T) {
	w := newWritten(t)
	w.add(MergeAtOnce + keptSingle)
	w.merge()
	last := w.revision

	late := w.next(1)
	late.Late, late.Since, late.Until = true, second(1000), second(1000)
	if err := w.Append(t.Context(), w.end, late, w.sealing, nil); err != nil {
		t.Fatal(err)
	}

	span := w.index().Spans[0]
	for _, n := range []int64{0, 2, 3, 50, 129, 130, 131, last, 999} {
		got, err := w.ReadingsAt(t.Context(), span, second(n).Add(time.Millisecond))
		if err != nil || len(got) != 1 {
			t.Fatalf("second %d: %v, %v", n, got, err)
		}
		if r := got[0]; r.Revision != min(max(n, 1), last) || r.Late.Equal(second(1000)) != (n >= last) {
			t.Errorf("second %d: %v", n, r)
		}
	}
}

// FuzzSegment gives a reader any object, and any records with the right hashes.
func FuzzSegment(f *testing.F) {
	w := newWritten(f)
	w.add(1)
	whole, _ := os.ReadFile(w.files()[0])
	f.Add(whole)
	f.Add(w.next(2).Records)
	f.Add([]byte("\x08\x01\x12\xff\xff\xff\xff\x0f"))
	f.Add([]byte("\x88\x00\x01\x92\x00\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, headerErr := w.readHeader(bufio.NewReader(bytes.NewReader(data)))
		s := &Segment{Header: Header{First: 4, Last: 5}, Records: data}
		for _, err := range []error{headerErr, s.ForEach(func(Record) error { return nil })} {
			if err != nil && len(data) > 0 && !errors.Is(err, fail.ErrVerification) {
				t.Errorf("got %v (%T), want a verification error", err, err)
			}
		}
	})
}
