package replay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/pkg/v3/traceutil"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// member is etcd's own store, and a db that replays its changes.
type member struct {
	*dbtest.DB
	t       *testing.T
	replica *db
}

func newMember(t *testing.T) *member {
	m := &member{DB: dbtest.New(t), t: t}
	base, path := m.Put("stays", "value"), filepath.Join(t.TempDir(), "db")
	m.Apply(1, 1)
	err := os.WriteFile(path, dbtest.Unseal(m.Snapshot()), 0o600)
	if err == nil {
		m.replica, err = open(t.Context(), path, State{Base: base, Revision: base})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.replica.close() })
	return m
}

func (m *member) file() *dbfile.File {
	data := m.Snapshot()
	file, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		m.t.Fatal(err)
	}
	return file
}

// segment returns the revisions from first on, and compacts the member.
func (m *member) segment(first, compact int64) *changelog.Segment {
	s := &changelog.Segment{Header: changelog.Header{First: first, Last: m.KV.Rev()}, Notes: changelog.Notes{CompactRevision: compact}}
	err := m.file().ForEachRecord(m.t.Context(), first, func(r dbfile.Record) (err error) {
		if r.Sub == 0 {
			s.Records = changelog.AppendRevision(s.Records, time.Unix(r.Main, 0), nil)
		}
		e := &mvccpb.Event{
			Kv: &mvccpb.KeyValue{Key: r.Key, Value: r.Value, CreateRevision: r.CreateRevision, ModRevision: r.Main, Version: r.Version},
		}
		if r.Tombstone {
			e.Type = mvccpb.Event_DELETE
		}
		s.Records, err = changelog.AppendEvent(s.Records, e)
		return err
	})
	if err != nil {
		m.t.Fatal(err)
	}
	m.Compact(compact)
	return s
}

func (m *member) replay(log ...*changelog.Segment) error {
	return m.replica.apply(m.t.Context(), readerOf(log...), math.MaxInt64)
}

func readerOf(log ...*changelog.Segment) reader {
	return func(_ context.Context, each func(*changelog.Segment) error) error {
		for _, s := range log {
			if err := each(s); err != nil {
				return err
			}
		}
		return nil
	}
}

func pairs(t *testing.T, file *dbfile.File) (all []string) {
	err := file.ForEach(t.Context(), dbfile.BucketKey, nil, func(key, value []byte) error {
		all = append(all, fmt.Sprintf("%x %q", key, value))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// After each compaction of random transactions, the db has the same records as etcd.
func TestCompactionsKeepTheSameRecordsAsEtcd(t *testing.T) {
	m, random := newMember(t), rand.New(rand.NewPCG(1, 0))
	for round, compacted := 0, int64(2); round < rounds.Of(200, 40); round++ {
		first := m.KV.Rev() + 1
		for range 1 + random.IntN(8) {
			txn := m.KV.Write(traceutil.TODO())
			for i, key := range random.Perm(12)[:1+random.IntN(4)] {
				if i > 0 && random.IntN(2) == 0 {
					txn.DeleteRange(fmt.Append(nil, key), nil)
				} else {
					txn.Put(fmt.Append(nil, key), fmt.Append(nil, round), 0)
				}
			}
			txn.End()
		}
		compacted += 1 + random.Int64N(m.KV.Rev()-compacted)
		if random.IntN(10) == 0 {
			m.replica.newest = nil // as after a restart
		}
		applyErr := m.replay(m.segment(first, compacted))
		file, err := m.replica.read()
		if err := errors.Join(applyErr, err); err != nil {
			t.Fatal(err)
		}
		if got, want := pairs(t, file), pairs(t, m.file()); !slices.Equal(got, want) {
			t.Fatalf("compacted at %d:\n%q, want\n%q", compacted, got, want)
		}
	}
}

// A file that is larger than that of the member could exceed its quota.
func TestTheFileStaysAsSmallAsThatOfTheMember(t *testing.T) {
	m := newMember(t)
	var log []*changelog.Segment
	for range 20 {
		first := m.KV.Rev() + 1
		for key := range 20 {
			m.Put(fmt.Sprint(key), strings.Repeat("x", 20_000))
		}
		log = append(log, m.segment(first, m.KV.Rev()))
	}
	applyErr := m.replay(log...)
	file, err := m.replica.read()
	if err := errors.Join(applyErr, err); err != nil {
		t.Fatal(err)
	}
	if got, want := file.Extent(), m.Backend.Size(); got > want+want/10 {
		t.Errorf("%d bytes, and the member has %d", got, want)
	}
}

// The last HashKV covers the whole state, so that earlier ones are skipped.
func TestOnlyTheLastHashesAreCompared(t *testing.T) {
	m := newMember(t)
	var log []*changelog.Segment
	for i := range 12 {
		revision := m.Put("key", fmt.Sprint(i))
		s := m.segment(revision, revision-1)
		hash, _, err := m.KV.HashStorage().HashByRev(revision)
		if err != nil {
			t.Fatal(err)
		}
		s.Until = time.Unix(0, 0).Add(time.Duration(i) * usualHashGap)
		s.HashKV = &changelog.Hash{Hash: hash.Hash, Revision: revision, CompactRevision: revision - 1}
		log, m.replica.target = append(log, s), s.Until
	}
	log[11].HashKV.Hash++
	expect.ErrorIs(t, m.replay(log...), fail.ErrVerification)
	expect.Equal(t, "matching hashes", m.replica.state.Hashes, 1)
	expect.Equal(t, "proven revision", m.replica.state.Proven, log[10].Last)
}
