package dbfile_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// collect returns the pairs of a bucket from key from on.
func collect(t *testing.T, f *dbfile.File, bucket string, from []byte) []pair {
	t.Helper()
	var pairs []pair
	err := f.ForEach(t.Context(), bucket, from, func(k, v []byte) error {
		pairs = append(pairs, pair{string(k), string(v)})
		return nil
	})
	if err != nil {
		t.Errorf("bucket %s: %v", bucket, err)
	}
	return pairs
}

func equalPairs(t *testing.T, what string, got, want []pair) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("%s: %d pairs, want %d", what, len(got), len(want))
		return
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("%s: pair %d is %.80q, want %.80q", what, i, got[i], want[i])
			return
		}
	}
}

func TestForEachReadsWhatEtcdReads(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := newMember(t)
			m.furnish()
			h := newHistory(m, seeded(seed))
			h.maxValue = 1 << h.rng.IntN(15)
			h.live(200)
			f := open(t, m.Snapshot())
			for _, bucket := range schema.AllBuckets {
				equalPairs(t, bucket.String(), collect(t, f, bucket.String(), nil), pairsOf(m.Backend, bucket))
			}
		})
	}
}

func TestForEachStartsAnywhere(t *testing.T) {
	m := newMember(t)
	h := newHistory(m, seeded(7))
	h.live(500)
	f := open(t, m.Snapshot())
	all := pairsOf(m.Backend, schema.Key)
	for range 100 {
		from := mvcc.RevToBytes(mvcc.Revision{Main: h.rng.Int64N(h.revision() + 3), Sub: h.rng.Int64N(3)}, mvcc.NewRevBytes())
		want := all
		for len(want) > 0 && want[0].key < string(from) {
			want = want[1:]
		}
		equalPairs(t, fmt.Sprintf("from %x", from), collect(t, f, "key", from), want)
	}
}

func TestForEachRecordIsTheHistory(t *testing.T) {
	m := newMember(t)
	h := newHistory(m, seeded(8))
	h.live(400)

	want := pairsOf(m.Backend, schema.Key)
	half := h.revision() / 2
	for len(want) > 0 && mvcc.BytesToRev([]byte(want[0].key)).Main < half {
		want = want[1:]
	}

	var tombstones, subs int
	err := open(t, m.Snapshot()).ForEachRecord(t.Context(), half, func(r dbfile.Record) error {
		var kv mvccpb.KeyValue
		must.Do(proto.Unmarshal([]byte(want[0].value), &kv))
		rev := mvcc.BytesToRev([]byte(want[0].key))
		what := fmt.Sprintf("record at %d.%d", r.Main, r.Sub)
		expect.Equal(t, what+": revision", mvcc.Revision{Main: r.Main, Sub: r.Sub}, rev)
		expect.Equal(t, what+": tombstone", r.Tombstone, mvcc.IsTombstone([]byte(want[0].key)))
		if !sameFields(r, &kv) {
			t.Errorf("%s is %+v, want %+v", what, r, &kv)
		}

		if r.Tombstone {
			tombstones++
		}
		if r.Sub > 0 {
			subs++
		}
		want = want[1:]
		return nil
	})

	if err != nil || len(want) > 0 {
		t.Errorf("%d records were not visited, %v", len(want), err)
	}
	if tombstones < 20 || subs < 20 {
		t.Errorf("history has only %d tombstones and %d sub revisions", tombstones, subs)
	}
}

func TestForEachEndsEarly(t *testing.T) {
	m := newMember(t)
	newHistory(m, seeded(9)).live(50)
	f := open(t, m.Snapshot())

	enough := errors.New("enough")
	n := 0
	err := f.ForEach(t.Context(), "key", nil, func(_, _ []byte) error {
		if n++; n == 3 {
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) || n != 3 {
		t.Errorf("after %d pairs: %v", n, err)
	}

	err = f.ForEach(t.Context(), "keys", nil, func(_, _ []byte) error { return nil })
	if !errors.Is(err, dbfile.ErrNoBucket) {
		t.Errorf("missing bucket: %v", err)
	}
}

// ForEachLive returns the same keys as a range over all keys of etcd.
func TestForEachLiveIsTheKeySpace(t *testing.T) {
	for seed := range uint64(10) {
		m := newMember(t)
		h := newHistory(m, seeded(seed))
		h.live(150)
		rev := h.compactable(t)
		interrupted, _ := interruptCompaction(t, m.Snapshot(), rev, 0.5)
		for _, snap := range [][]byte{m.Snapshot(), interrupted} {
			all := must.Get(m.KV.Range(t.Context(), []byte{0}, []byte{}, mvcc.RangeOptions{}))
			want := make(map[string]*mvccpb.KeyValue)
			for _, kv := range all.KVs {
				want[string(kv.Key)] = kv
			}
			last := int64(0)
			err := open(t, snap).ForEachLive(t.Context(), func(r dbfile.Record) error {
				kv := want[string(r.Key)]
				if kv == nil || !sameFields(r, kv) {
					t.Errorf("seed %d: got the record %+v of %s, want %v", seed, r, r.Key, kv)
				}
				if r.Main < last {
					t.Errorf("seed %d: got revision %d after %d, want ascending order", seed, r.Main, last)
				}
				delete(want, string(r.Key))
				last = r.Main
				return nil
			})
			if err != nil || len(want) > 0 {
				t.Errorf("seed %d: %d keys were not visited, %v", seed, len(want), err)
			}
		}
	}
}

// The marker of a bumped revision is a record with an empty key, which etcd regards as live.
func TestForEachLiveVisitsTheBumpMarker(t *testing.T) {
	m := newMember(t)
	m.put("/registry/pods/default/a", []byte("x"))
	db := must.Get(os.ReadFile(restoreWithBump(t, m.Snapshot(), 1000)))
	var keys []string
	err := open(t, db).ForEachLive(t.Context(), func(r dbfile.Record) error {
		keys = append(keys, fmt.Sprintf("%d %s", r.Main, r.Key))
		return nil
	})
	if err != nil || !slices.Equal(keys, []string{"2 /registry/pods/default/a", "1002 "}) {
		t.Errorf("%q, %v", keys, err)
	}
}
