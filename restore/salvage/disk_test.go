package salvage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
)

// A disk says in words what is left of a member that has run a [script]. Without words, it has applied the whole script, and its
// files are intact. N is the index of an entry, and R is a revision or a range such as 3-5.
//
//	db:N, previous:N   the entry of the last commit of the db, and that of the commit before it
//	no-db              the db file is empty
//	lose:R             the pages with these revisions are zeros
//	drop:R, drop:3.1   records are absent from readable pages, as after a lost write
//	change:R, zero:R   a byte of the value is different, or a sector of it is zeros
//	rekey:R, cut:R     the key is different, or the value is shorter
//	version:4=3        revision 4 has version 3; created:4=3 sets its create revision
//	index:N, term:3    the db claims to have applied this entry, or this term
//	compacted:5        the db claims to be compacted; with scheduled:5, the compaction has not finished
//	bad-auth           the users are unreadable; bad-members does the same to the members
//	auth, alarm, v3.6  the db has authentication, an alarm, or a storage version
//
//	from:N, to:N       the WAL has only the entries from N, or up to N
//	hole:N             entry N is damaged
//	commit:N           only the entries up to N are known to be committed
//	restored           a restore has created the WAL
//	raft-snapshot:N    the WAL begins with a raft snapshot at entry N
//	no-wal, no-ids     the WAL is gone, or the record with the ids of the member and the cluster
//
//	id:2               the member's id; the default is the disk's position in a list, from 1
//	snapshot           the db is a snapshot file with a digest
//	foreign            the values come from another cluster
type disk string

func (d disk) has(name string) bool { return len(d.arguments(name)) > 0 }

func (d disk) arguments(name string) (all []string) {
	for word := range strings.FieldsSeq(string(d)) {
		if before, argument, _ := strings.Cut(word, ":"); before == name {
			all = append(all, argument)
		}
	}
	return all
}

// number returns the argument of a word, or the fallback if the word is absent.
func (d disk) number(name string, fallback int64) int64 {
	if arguments := d.arguments(name); len(arguments) > 0 {
		return number(arguments[0])
	}
	return fallback
}

// affects reports whether a word names the revision of r.
func (d disk) affects(name string, r record) bool {
	return slices.ContainsFunc(d.arguments(name), func(argument string) bool {
		first, last, _ := strings.Cut(argument, "-")
		inRange := number(first) <= r.main && r.main <= number(cmp.Or(last, first))
		return inRange || argument == fmt.Sprintf("%d.%d", r.main, r.sub)
	})
}

func (d disk) scriptOf(s script) script {
	if d.has("foreign") {
		return script(strings.ReplaceAll(string(s), "=", "=foreign"))
	}
	return s
}

// stored returns the key and the value under which the disk stores a record.
func (d disk) stored(r record) (key, value []byte) {
	kv := &mvccpb.KeyValue{Key: []byte(r.key)}
	key = binary.BigEndian.AppendUint64(revisionKey(r.main)[:9], uint64(r.sub))
	if r.key == "" {
		return key, []byte{}
	}
	if r.version == 0 {
		return append(key, 't'), must.Get(proto.Marshal(kv))
	}

	kv.Value, kv.ModRevision, kv.Lease = []byte(r.value), r.main, r.lease
	kv.Version, kv.CreateRevision = r.version, r.created
	for name, field := range map[string]*int64{"version": &kv.Version, "created": &kv.CreateRevision} {
		for _, argument := range d.arguments(name) {
			if revision, n, _ := strings.Cut(argument, "="); number(revision) == r.main {
				*field = number(n)
			}
		}
	}

	switch {
	case d.affects("change", r):
		kv.Value[100]++
	case d.affects("zero", r):
		copy(kv.Value[100:], zeroSector)
	case d.affects("cut", r):
		kv.Value = kv.Value[:len(kv.Value)-1]
	case d.affects("rekey", r):
		kv.Key = append(kv.Key, '?')
	}
	return key, must.Get(proto.Marshal(kv))
}

// db returns the content of the db file.
func (d disk) db(t *testing.T, s script) []byte {
	if d.has("no-db") {
		return nil
	}
	s = d.scriptOf(s)
	last := s.stateAt(int(d.number("db", int64(len(s.words())))))

	const pageSize = 4096
	path := filepath.Join(t.TempDir(), "db")
	db := must.Get(bolt.Open(path, 0o600, &bolt.Options{PageSize: pageSize, NoSync: true, NoGrowSync: true, NoFreelistSync: true}))
	if d.has("previous") {
		must.Do(db.Update(func(tx *bolt.Tx) error { return d.fill(tx, s.stateAt(int(d.number("previous", 0)))) }))
	}
	must.Do(db.Update(func(tx *bolt.Tx) error { return d.fill(tx, last) }))
	must.Do(db.Close())

	data := must.Get(os.ReadFile(path))
	for _, r := range last.records {
		if !d.affects("lose", r) {
			continue
		}
		for page := range slices.Chunk(data, pageSize) {
			if bytes.Contains(page, slices.Concat(d.stored(r))) {
				clear(page)
			}
		}
	}

	if d.has("snapshot") {
		return dbtest.Seal(data)
	}
	return data
}

// fill replaces the content of a db with a state.
func (d disk) fill(tx *bolt.Tx, s *state) error {
	for _, bucket := range schema.AllBuckets {
		_ = tx.DeleteBucket(bucket.Name()) // it does not exist at the first commit
		must.Get(tx.CreateBucket(bucket.Name())).FillPercent = 0.1
	}
	put := func(bucket backend.Bucket, key, value []byte) { must.Do(tx.Bucket(bucket.Name()).Put(key, value)) }
	bigEndian := func(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

	for _, r := range s.records {
		if key, value := d.stored(r); !d.affects("drop", r) {
			put(schema.Key, key, value)
		}
	}
	for id := range s.leases {
		put(schema.Lease, bigEndian(id), must.Get(proto.Marshal(&leasepb.Lease{ID: id, TTL: 60})))
	}
	for id, isLearner := range s.isLearner {
		put(schema.Members, fmt.Appendf(nil, "%x", id), memberJSON(id, isLearner))
	}

	put(schema.Meta, schema.MetaConsistentIndexKeyName, bigEndian(d.number("index", int64(s.Index))))
	put(schema.Meta, schema.MetaTermKeyName, bigEndian(d.number("term", int64(s.Term))))
	finished := d.number("compacted", s.compacted)
	if scheduled := d.number("scheduled", finished); scheduled > 0 {
		put(schema.Meta, schema.ScheduledCompactKeyName, revisionKey(scheduled))
	}
	if finished > 0 {
		put(schema.Meta, schema.FinishedCompactKeyName, revisionKey(finished))
	}

	for word := range strings.FieldsSeq(string(d)) {
		switch word {
		case "auth":
			put(schema.Auth, schema.AuthEnabledKeyName, []byte{1})
		case "alarm":
			put(schema.Alarm, must.Get(proto.Marshal(&pb.AlarmMember{MemberID: 1, Alarm: pb.AlarmType_NOSPACE})), nil)
		case "v3.6":
			put(schema.Meta, schema.MetaStorageVersionName, []byte("3.6.0"))
		case "bad-members":
			put(schema.Members, []byte("ff"), []byte("{"))
		case "bad-auth":
			must.Do(tx.DeleteBucket(schema.AuthUsers.Name()))
		}
	}
	return nil
}

// writeWAL writes the WAL as one file. It does not use etcd's package, which syncs several times for each WAL.
func (d disk) writeWAL(dir string, s script, id int64) {
	var (
		data []byte
		sum  uint32
	)
	add := func(kind int64, m proto.Message) {
		payload := must.Get(proto.Marshal(m))
		sum = crc32.Update(sum, castagnoli, payload)
		record := must.Get(proto.Marshal(&walpb.Record{Type: &kind, Crc: new(sum), Data: payload}))
		header := uint64(len(record))
		padding := -header % wordSize
		if padding > 0 {
			header |= (0x80 | padding) << 56
		}
		data = slices.Concat(binary.LittleEndian.AppendUint64(data, header), record, make([]byte, padding))
	}

	add(wal.CrcType, new(walpb.Record))
	if !d.has("no-ids") {
		add(wal.MetadataType, &pb.Metadata{NodeID: new(uint64(d.number("id", id))), ClusterID: new(uint64(7))})
	}
	if d.has("restored") {
		add(wal.SnapshotType, &walpb.Snapshot{Term: new(uint64(1)), Index: new(uint64(1))})
	}
	if d.has("raft-snapshot") {
		add(wal.SnapshotType, &walpb.Snapshot{Term: new(uint64(2)), Index: new(uint64(d.number("raft-snapshot", 0)))})
	}

	all := d.scriptOf(s).entries()
	for _, e := range all[d.number("from", 1)-1 : d.number("to", int64(len(all)))] {
		add(wal.EntryType, e)
		if slices.Contains(d.arguments("hole"), fmt.Sprint(e.GetIndex())) {
			data[len(data)-wordSize]++ // the last word always begins within the record
			continue
		}
		add(wal.StateType, &raftpb.HardState{Term: e.Term, Commit: new(min(e.GetIndex(), uint64(d.number("commit", noEnd))))})
	}

	must.Do(os.MkdirAll(dir, 0o700))
	if !d.has("no-wal") {
		must.Do(os.WriteFile(filepath.Join(dir, fmt.Sprintf("%016x-%016x.wal", 0, 0)), append(data, zeroSector...), 0o600))
	}
}

// history returns the raft log of the disk.
func (d disk) history(t *testing.T, s script) *history {
	dir := t.TempDir()
	d.writeWAL(dir, s, 1)
	l := readLog(dir, 0)
	t.Cleanup(l.close)

	h := joinLogs(l)
	expect.NoError(t, h.buildIndex(t.Context()))
	return h
}

// trees returns the trees of the disk's db, each checked alone against h.
func (d disk) trees(t *testing.T, s script, h *history) []*tree {
	data := d.db(t, s)
	f := &dbFile{name: "db", SectionReader: io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), isSnapshot: d.has("snapshot")}
	expect.NoError(t, f.read(t.Context(), h))
	return f.trees
}

// check returns the check of the disk's db against its own WAL.
func (d disk) check(t *testing.T, s script) *check { return d.trees(t, s, d.history(t, s))[0].ownCheck }

// optionsFor writes the disks, and returns the options for their salvage. The data directories are called m1, m2 and so on, and each
// snapshot is called backup.
func optionsFor(t *testing.T, s script, disks ...disk) (o Options) {
	root := t.TempDir()
	var snapshots []Snapshot
	for i, d := range disks {
		data := d.db(t, s)
		if d.has("snapshot") {
			snapshots = append(snapshots, Snapshot{Name: "backup", Data: bytes.NewReader(data), Size: int64(len(data))})
			continue
		}

		dir := filepath.Join(root, fmt.Sprint("m", i+1))
		d.writeWAL(filepath.Join(dir, "wal"), s, int64(i+1))
		must.Do(os.Mkdir(filepath.Join(dir, "snap"), 0o700))
		must.Do(os.WriteFile(filepath.Join(dir, "snap", "db"), data, 0o600))
		o.Dirs = append(o.Dirs, dir)
	}

	o.Snapshots = func(uint64) iter.Seq[Snapshot] { return slices.Values(snapshots) }
	return o
}

func planFor(t *testing.T, o Options) *Plan {
	t.Helper()
	p, err := Open(t.Context(), o)
	expect.NoError(t, err)
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// rangesText formats revisions as "2 4-5 9-end".
func rangesText(all ranges) string {
	var words []string
	for _, r := range all {
		switch r.Last {
		case r.First:
			words = append(words, fmt.Sprint(r.First))
		case noEnd:
			words = append(words, fmt.Sprintf("%d-end", r.First))
		default:
			words = append(words, fmt.Sprintf("%d-%d", r.First, r.Last))
		}
	}
	return strings.Join(words, " ")
}

// expectError fails the test unless err contains the text. An empty text stands for no error.
func expectError(t *testing.T, err error, text string) {
	t.Helper()
	if text == "" {
		expect.ErrorIs(t, err, nil)
		return
	}
	expect.Contains(t, err, text)
}
