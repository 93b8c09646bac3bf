package snapshot_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// usedEtcd returns an etcd after a random history of writes, deletions and compactions. Some values take many pages.
func usedEtcd(t *testing.T, seed uint64, pageSize int, freelist bolt.FreelistType) *etcd {
	path := filepath.Join(t.TempDir(), "member", "snap", "db")
	must.Do(os.MkdirAll(filepath.Dir(path), 0o700))
	must.Do(must.Get(bolt.Open(path, 0o600, &bolt.Options{PageSize: pageSize, NoSync: true})).Close())
	e := &etcd{dbtest.OpenWithFreelist(path, freelist)}
	t.Cleanup(e.Close)
	e.Apply(raftTerm, raftIndex)

	random := rand.New(rand.NewPCG(seed, 0))
	for i := range 600 {
		key := fmt.Sprintf("/registry/secrets/default/s%d", random.IntN(60))
		size := 1 + random.IntN(2000)
		if random.IntN(10) == 0 {
			size = random.IntN(20 * pageSize)
		}

		switch n := random.IntN(100); {
		case n < 3 && i > 10:
			e.Compact(e.KV.Rev() - random.Int64N(3))
		case n < 15:
			e.Delete(key)
		case n < 30:
			e.Backend.ForceCommit()
		default:
			e.Put(key, strings.Repeat(fmt.Sprint(i, ";"), size)[:size])
		}
	}

	e.Compact(e.KV.Rev())
	return e
}

// hasFreePages makes a member report that half of its db is free.
func (m *fakeMember) hasFreePages() {
	m.status.DbSize = max(m.status.DbSize, 1<<20)
	m.status.DbSizeInUse = m.status.DbSize / 2
}

// savingToStore saves only to a store.
func (h *hostMember) savingToStore(t *testing.T, from snapshot.From) *saving {
	s := newSaving(t, h.fakeMember, "store")
	s.options.Member = must.Get(connect(t, h.fakeMember).ChooseOnHost(t.Context(), h.host(from), false))
	return s
}

// fetch returns the snapshot that a save has stored.
func (s *saving) fetch(saved *snapshot.Saved) []byte {
	s.Helper()
	var stored bytes.Buffer
	must.Do(s.catalog.Fetch(s.Context(), saved.Stores[0].Backup, &stored))
	return stored.Bytes()
}

// openBolt opens a snapshot with bbolt until the test ends.
func openBolt(t *testing.T, snapshot []byte, o bolt.Options) *bolt.DB {
	path := filepath.Join(t.TempDir(), "db")
	must.Do(os.WriteFile(path, dbtest.Unseal(snapshot), 0o600))
	db := must.Get(bolt.Open(path, 0o600, &o))
	t.Cleanup(func() { must.Do(db.Close()) })
	return db
}

// withStoredFreelist returns a snapshot of the same db that has its freelist in a page, as after a write by the bbolt command.
func withStoredFreelist(t *testing.T, snapshot []byte) []byte {
	var copied bytes.Buffer
	must.Do(openBolt(t, snapshot, bolt.Options{NoSync: true}).View(func(tx *bolt.Tx) error {
		_, err := tx.WriteTo(&copied)
		return err
	}))
	return dbtest.Seal(copied.Bytes())
}

// wantZeroed checks that stored is the snapshot sent, with zeros in exactly the pages that bbolt calls free.
func wantZeroed(t *testing.T, stored, sent []byte) {
	t.Helper()
	readOnly := bolt.Options{ReadOnly: true, PreLoadFreelist: true}
	db := openBolt(t, sent, readOnly)
	want := dbtest.Unseal(sent)
	must.Do(db.View(func(tx *bolt.Tx) error {
		for id, page := range slices.Collect(slices.Chunk(want, db.Info().PageSize)) {
			if must.Get(tx.Page(id)).Type == "free" {
				clear(page)
			}
		}
		return nil
	}))

	if bytes.Equal(want, dbtest.Unseal(sent)) {
		t.Fatal("the history has left no data in free pages")
	}
	if !bytes.Equal(stored, dbtest.Seal(want)) {
		t.Errorf("the backup (%d bytes) is not the snapshot (%d bytes) with zeros in its free pages", len(stored), len(sent))
	}

	must.Do(openBolt(t, stored, readOnly).View(func(tx *bolt.Tx) error {
		for err := range tx.Check() {
			t.Errorf("bbolt finds damage in the backup: %v", err)
		}
		return nil
	}))
	wantSameBuckets(t, stored, sent)
}

func TestABackupHasZerosInExactlyTheFreePages(t *testing.T) {
	for seed := range uint64(rounds.Of(12, 4)) {
		pageSize := []int{4 << 10, 16 << 10}[seed%2]
		freelist := []bolt.FreelistType{bolt.FreelistArrayType, bolt.FreelistMapType}[seed/2%2]

		t.Run(fmt.Sprint("seed ", seed, ", ", pageSize, ", ", freelist), func(t *testing.T) {
			t.Parallel()
			h := newHostMemberOf(t, usedEtcd(t, seed, pageSize, freelist))
			h.hasFreePages()

			for _, from := range []snapshot.From{snapshot.FromHost, snapshot.FromStream} {
				s := h.savingToStore(t, from)
				s.options.LiveHash = snapshot.LiveOn
				stored := s.fetch(s.mustSave())

				wantZeroed(t, stored, h.sent)
			}

			sent := withStoredFreelist(t, h.sent)
			h.snapshot = sends(sent)
			s := h.savingToStore(t, snapshot.FromStream)

			wantZeroed(t, s.fetch(s.mustSave()), sent)
		})
	}
}

func TestTheManifestDescribesTheZeroedDB(t *testing.T) {
	member := newSource(t, usedEtcd(t, 1, 4<<10, bolt.FreelistMapType))
	member.hasFreePages()
	s := newSaving(t, member, "store")

	saved := s.mustSave()

	db := dbtest.Unseal(s.fetch(saved))
	got := saved.Stores[0].Backup.DB
	if want := fmt.Sprintf("%x", sha256.Sum256(db)); got.SHA256 != want {
		t.Errorf("the manifest has the digest %s, want %s", got.SHA256, want)
	}
	if got.Size != int64(len(db)) {
		t.Errorf("the manifest has the size %d, want %d", got.Size, len(db))
	}
	expect.Contains(t, fmt.Sprint(saved.Checks), "free and stored as zeros")
}

func TestWhichBackupsKeepTheBytesOfTheStream(t *testing.T) {
	e := usedEtcd(t, 1, 4<<10, bolt.FreelistMapType)
	sent := e.Snapshot()

	for name, test := range map[string]struct {
		inUse     int64 // of 1,000 bytes
		change    func(*saving)
		isChanged bool
	}{
		"a tenth is free":    {900, func(*saving) {}, true},
		"less is free":       {901, func(*saving) {}, false},
		"the use is unknown": {0, func(*saving) {}, false},
		"with a file":        {500, func(s *saving) { s.options.File = s.file() }, false},
		"with an output":     {500, func(s *saving) { s.options.Out = &s.out }, false},
		"an emergency":       {500, func(s *saving) { s.options.Emergency = true }, false},
		"no compression":     {500, func(s *saving) { s.options.Seal.Compression = seal.None }, false},
		"for a change":       {500, func(s *saving) { s.options.IsForChange = true }, false},
		"a retry":            {500, func(s *saving) { s.options.UploadsAtOnce = true }, false},
		"a salvage":          {500, func(s *saving) { s.options.Missing = "revision 7" }, false},
	} {
		member := newSource(t, e)
		member.snapshot = sends(sent)
		member.status.DbSize = 1000
		member.status.DbSizeInUse = test.inUse
		s := newSaving(t, member, "store")
		test.change(s)

		stored := s.fetch(s.mustSave())

		if isChanged := !bytes.Equal(stored, sent); isChanged != test.isChanged {
			t.Errorf("%s: the backup differs from the stream: %t, want %t", name, isChanged, test.isChanged)
		}
	}
}

// The new digest must not cover up damage in the stream, even in a free page.
func TestTheDigestOfTheStreamIsCheckedBeforeZeroing(t *testing.T) {
	e := usedEtcd(t, 1, 4<<10, bolt.FreelistMapType)
	sent := e.Snapshot()

	for at := 100; at < len(sent); at += len(sent) / 7 {
		member := newSource(t, e)
		member.snapshot = sends(flipped(sent, at))
		member.hasFreePages()
		s := newSaving(t, member, "store")

		err := s.mustFail("SHA-256 of the stream")

		if !errors.Is(err, fail.ErrVerification) {
			t.Errorf("byte %d: got %v, want a failed verification", at, err)
		}
		s.wantEmptyStore()
	}
}

// A byte inside a large value changes in the spool. That leaves pages and records intact, and no live member is asked. The change
// comes at each moment at which the save reads the clock.
func TestAValueThatChangesInTheSpoolIsNeverStored(t *testing.T) {
	need.Linux(t)

	for _, from := range []snapshot.From{snapshot.FromStream, snapshot.FromHost} {
		h := newHostMember(t)
		h.hasFreePages()
		refusals := 0

		for reading := int32(2); reading < 8; reading++ {
			s := h.savingToStore(t, from)
			s.options.LiveHash = snapshot.LiveOff
			var readings atomic.Int32
			s.options.Now = func() time.Time {
				if readings.Add(1) == reading {
					changeLargeValue(s.options.SpoolDir)
				}
				return start
			}

			saved, err := s.save()

			if err == nil {
				wantSameBuckets(t, s.fetch(saved), h.sent)
				continue
			}
			refusals++
			if !errors.Is(err, fail.ErrVerification) {
				t.Errorf("from %s, at reading %d: got %v, want a failed verification", from, reading, err)
			}
			s.wantNothingListed()
		}

		if refusals == 0 {
			t.Errorf("from %s: no change has reached the spool in time", from)
		}
	}
}

// changeLargeValue changes bytes in the large values of a [hostMember], in the spool that is open in dir. It omits the first pages,
// which a copy compares with the stream.
func changeLargeValue(dir string) {
	for _, fd := range must.Get(filepath.Glob("/proc/self/fd/*")) {
		if target, _ := os.Readlink(fd); !strings.HasPrefix(target, dir) {
			continue
		}

		spool := must.Get(os.OpenFile(fd, os.O_RDWR, 0))
		content := must.Get(os.ReadFile(fd))
		for at := 2 << 20; at+3 < len(content); at += 512 << 10 {
			if strings.Contains("k8sk8", string(content[at:at+3])) {
				must.Get(spool.WriteAt([]byte("X"), int64(at)))
			}
		}
		must.Do(spool.Close())
	}
}

func TestTheStreamAfterADoubtfulCopyIsZeroed(t *testing.T) {
	for name, spoil := range doubtful {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHostMember(t)
			h.hasFreePages()
			s := h.savingToStore(t, snapshot.FromAuto)
			s.options.LiveHash = snapshot.LiveOff // it would find the difference
			spoil(h)

			stored := s.fetch(s.mustSave())

			wantZeroed(t, stored, h.sent)
			if n := h.snapshots.Load(); n != 2 {
				t.Errorf("got %d snapshots, want one for the copy and one to receive", n)
			}
		})
	}
}
