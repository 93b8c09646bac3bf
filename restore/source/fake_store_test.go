package source_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// The clusters of these tests write one revision a minute, so revision 20 is written at minute 20. The present is minute 10000.
const present = 10_000

func minute(n int) time.Time { return time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC) }

func minuteOf(t time.Time) int { return int(t.Sub(minute(0)).Minutes()) }

// lineageOf returns the name of the lineage that a letter from a to f stands for. The letter is also the cluster's id.
func lineageOf(letter string) string { return letter + "-00000000" }

// live returns a running cluster that continues a lineage.
func live(letter string) func(context.Context) *pb.StatusResponse {
	id := must.Get(strconv.ParseUint(letter, 16, 64))
	return func(context.Context) *pb.StatusResponse {
		return &pb.StatusResponse{Header: &pb.ResponseHeader{ClusterId: id, Revision: present}}
	}
}

func noAnswer(context.Context) *pb.StatusResponse { return nil }

// fakeStores returns the stores of a description such as "a10, a10-20 | a10, b30 suspicious". A bar separates the stores, and a
// comma separates their items:
//
//	a10          a backup of lineage a, taken at minute 10; see addBackup for the words that may follow
//	a10-20       a change log that leads from revision 10 to revision 20; see addLog
//	down         the store does not answer
//	log down     the store cannot list its change logs
func fakeStores(description string) *source.Stores {
	var catalogs []*snapshot.Catalog
	for items := range strings.SplitSeq(description, "|") {
		s := &fakeStore{objects: make(map[string][]byte), since: make(map[snapshot.ClusterRef]time.Time)}
		for item := range strings.SplitSeq(items, ",") {
			s.add(strings.TrimSpace(item))
		}
		catalogs = append(catalogs, &snapshot.Catalog{Store: s, Cluster: "c", Now: func() time.Time { return minute(present) }})
	}
	return storesOf(catalogs...)
}

// fakeStore is a store in memory. It must not be written to while it is read.
type fakeStore struct {
	storage.Store
	objects   map[string][]byte
	since     map[snapshot.ClusterRef]time.Time // the time of each lineage's first backup
	isDown    bool
	isLogDown bool
}

func (s *fakeStore) String() string { return "memory" }

func (s *fakeStore) Put(_ context.Context, key string, r io.Reader) (err error) {
	s.objects[key], err = io.ReadAll(r)
	return err
}

func (s *fakeStore) Open(_ context.Context, key string) (io.ReadCloser, error) {
	data, ok := s.objects[key]
	if !ok {
		return nil, storage.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

func (s *fakeStore) List(_ context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		if s.isDown || s.isLogDown && path.Base(prefix) == changelog.Dir {
			yield(storage.Object{}, storage.ErrUnavailable)
			return
		}

		for _, key := range slices.Sorted(maps.Keys(s.objects)) {
			if strings.HasPrefix(key, prefix) && !yield(storage.Object{Key: key, Size: int64(len(s.objects[key]))}, nil) {
				return
			}
		}
	}
}

// words holds the words after the first word of an item. A word such as "rev=7" has a value.
type words map[string]string

func (w words) has(word string) bool {
	_, ok := w[word]
	return ok
}

func (w words) text(word, otherwise string) string {
	if w.has(word) {
		return w[word]
	}
	return otherwise
}

func (w words) number(word string, otherwise int) int {
	return must.Get(strconv.Atoi(w.text(word, strconv.Itoa(otherwise))))
}

func (s *fakeStore) add(item string) {
	name, rest, _ := strings.Cut(item, " ")
	w := make(words)
	for word := range strings.FieldsSeq(rest) {
		key, value, _ := strings.Cut(word, "=")
		w[key] = value
	}

	switch from, to, isLog := strings.Cut(name, "-"); {
	case item == "":
	case item == "down":
		s.isDown = true
	case item == "log down":
		s.isLogDown = true
	case isLog:
		s.addLog(name[:1], must.Get(strconv.Atoi(from[1:])), must.Get(strconv.Atoi(to)), w)
	default:
		s.addBackup(name[:1], must.Get(strconv.Atoi(name[1:])), w)
	}
}

// addBackup stores a backup. These words change it:
//
//	rev=7       it has revision 7
//	from=7      its db has the history since revision 7
//	in=b        this store has it under the name of lineage b
//	name=d      it is stored under the cluster name d
//	host=2      its member has another address
//	rival=b     its cluster ran at the same time as that of lineage b
//	unreadable  its manifest is damaged
//	hollow      its data is missing
//	copied      someone has copied its directory to ID.bak
//	encrypted   the test has no key for it
//	suspicious, emergency
func (s *fakeStore) addBackup(letter string, at int, w words) {
	revision := w.number("rev", at)
	from := w.number("from", revision)
	sum := seal.Sum{Size: 1, SHA256: strings.Repeat("0", 64)}
	m := snapshot.Manifest{
		Format: snapshot.Format, ID: idOf(letter, at, revision), Kind: snapshot.KindOrdinary,
		Cluster: snapshot.ClusterRef{Name: w.text("name", "c"), ID: letter, Lineage: lineageOf(w.text("in", letter))},
		Started: minute(at), Finished: minute(at), HistorySince: minute(at - revision + from),
		Revision: int64(revision), CompactRevision: int64(from), DB: sum, Compression: seal.None,
	}

	s.since[m.Cluster] = cmp.Or(s.since[m.Cluster], m.Started)
	m.Origin = &snapshot.Origin{Since: s.since[m.Cluster]}

	if w.has("host") {
		m.Origin.ClientURLs = map[string][]string{"1": {"https://10.0.0." + w["host"] + ":2379"}}
	}
	if w.has("rival") {
		m.Origin.Rivals = []string{lineageOf(w["rival"])}
	}
	if w.has("suspicious") {
		m.Suspicious = "has lost keys"
	}
	if w.has("emergency") {
		m.Kind = snapshot.KindEmergency
	}
	if w.has("encrypted") {
		m.Encryption = &snapshot.Encryption{Format: "age"}
	}
	m.Stored = snapshot.StoredObject{Name: "db" + seal.Format{Compression: seal.None, Encrypted: w.has("encrypted")}.Suffix(), Sum: sum}

	// A manifest ends with its own checksum: see docs/store-format.md.
	body := bytes.TrimSuffix(must.Get(json.Marshal(m)), []byte("}"))
	manifest := fmt.Appendf(body, ",\n  \"sha256\": \"%x\"\n}\n", sha256.Sum256(body))
	if w.has("unreadable") {
		manifest[0]++
	}

	dir := path.Join(m.Cluster.Name, m.Cluster.Lineage, "snapshots", m.ID)
	s.objects[dir+"/manifest.json"] = manifest
	if w.has("copied") {
		s.objects[dir+".bak/manifest.json"] = manifest
	}
	if !w.has("hollow") {
		s.objects[dir+"/"+m.Stored.Name] = []byte{0}
	}
}

func idOf(letter string, at, revision int) string {
	return fmt.Sprintf("%s-r%d-000%s", minute(at).Format("20060102T150405Z"), revision, letter)
}

// nameOf returns the name that a description has for a backup.
func nameOf(id string) string {
	began, _ := snapshot.Listing{ID: id}.Began()
	return fmt.Sprint(id[len(id)-1:], minuteOf(began))
}

// addLog stores a change log with one segment for each revision. These words change it:
//
//	lost=15     the segment with revision 15 is missing
//	damaged=15  that segment is damaged
//	until=30    the cluster wrote nothing more until minute 30
//	resumed=30  the capture was paused, and received two more revisions at minute 30, and a third one in time at minute 31
func (s *fakeStore) addLog(letter string, from, to int, w words) {
	log := &changelog.Log{Store: s, Cluster: "c", Lineage: lineageOf(letter)}
	var end changelog.Header
	appendSegment := func(header changelog.Header, records []byte) (key string) {
		segment := &changelog.Segment{Header: header, Records: records}
		must.Do(log.Append(context.Background(), end, segment, seal.Options{Compression: seal.None}, nil))
		end = segment.Header
		return fmt.Sprintf("c/%s/%s/%012d", log.Lineage, changelog.Dir, end.Number)
	}

	for revision := from + 1; revision <= to; revision++ {
		at := minute(revision)
		header := changelog.Header{First: int64(revision), Last: int64(revision), Since: at, Until: at}
		key := appendSegment(header, changelog.AppendRevision(nil, at, nil))

		switch revision {
		case w.number("lost", 0):
			delete(s.objects, key)
		case w.number("damaged", 0):
			s.objects[key] = []byte("damaged")
		}
	}

	if w.has("resumed") {
		for i := range 3 {
			at := minute(w.number("resumed", 0) + i/2)
			header := changelog.Header{First: end.Last + 1, Last: end.Last + 1, Since: at, Until: at, Late: i < 2}
			appendSegment(header, changelog.AppendRevision(nil, at, nil))
		}
	}
	if w.has("until") {
		appendSegment(changelog.Header{First: end.Last + 1, Last: end.Last, Since: end.Until, Until: minute(w.number("until", 0))}, nil)
	}
}
