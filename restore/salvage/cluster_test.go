package salvage

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/testing/must"
)

// A script is the raft log of a cluster, with one word for each entry:
//
//	a=1              put the value 1 at the key a
//	a=1@7, a=1@same  put it with lease 7, or with the lease that the key has
//	-a, -a..c        delete a key, or a range
//	a=1+b=1          write both keys in one transaction
//	a=1?5, -a?5      write if the key was last modified at revision 5; 0 means that it must not exist
//	grant:7, revoke:7, compact:5, add:2, learner:2, remove:2
//	elect            start a new term
//	v2               write to the v2 store
//	disarm           clear an alarm
//	bump:100         raise the revision, as a restore does
//	!a=1             a request that etcd has refused
//
// The first word is entry 2, of term 2, because entry 1 adds member 1. As long as each word writes, entry N thus writes revision N.
type script string

// eightPuts writes the revisions 2 to 9. The pages of its db hold the revisions 2-3, 4-5 and 6-9.
const eightPuts script = "a=1 b=1 c=1 d=1 e=1 f=1 g=1 h=1"

func (s script) words() []string { return strings.Fields("add:1 " + string(s)) }

// stateAt returns the state after the entry with the given index.
func (s script) stateAt(index int) *state {
	now := &state{revision: 1, leases: make(map[int64]bool), isLearner: make(map[int64]bool)}
	for _, word := range s.words()[:index] {
		now.apply(word)
	}
	return now
}

// entries returns the raft entries of the script.
func (s script) entries() (all []*raftpb.Entry) {
	now := s.stateAt(0)
	for _, word := range s.words() {
		now.apply(word)
		kind, data := encode(strings.TrimPrefix(word, "!"))
		all = append(all, &raftpb.Entry{Term: new(now.Term), Index: new(now.Index), Type: &kind, Data: data})
	}
	return all
}

// state is a naive implementation of etcd's storage. It shares no code with etcd or with the salvage.
type state struct {
	Position
	revision, compacted int64
	records             []record
	leases              map[int64]bool
	isLearner           map[int64]bool // by member id
}

// A record is a put or, if its version is 0, a deletion. A record without a key marks a revision bump.
type record struct {
	main, sub               int64
	key, value              string
	created, version, lease int64
}

func (s *state) apply(word string) {
	s.Index++
	if s.Index <= 2 || word == "elect" {
		s.Term++
	}

	switch name, n := nameAndNumber(word); name {
	case "add", "learner":
		s.isLearner[n] = name == "learner"
	case "remove":
		delete(s.isLearner, n)
	case "grant":
		s.leases[n] = true
	case "revoke":
		delete(s.leases, n)
		s.commit(s.deletions(func(r record) bool { return r.lease == n }))
	case "compact":
		s.compact(n)
	case "bump":
		s.revision = n
		s.records = append(s.records, record{main: n})
		s.compact(n)
	default:
		s.write(parseWrites(word))
	}
}

// live returns the newest put of each key that exists at a revision.
func (s *state) live(revision int64) map[string]record {
	live := make(map[string]record)
	for _, r := range s.records {
		if r.main <= revision {
			live[r.key] = r
		}
	}
	maps.DeleteFunc(live, func(_ string, r record) bool { return r.version == 0 })
	return live
}

func (s *state) deletions(matches func(record) bool) (all []record) {
	live := s.live(s.revision)
	for _, key := range slices.Sorted(maps.Keys(live)) {
		if matches(live[key]) {
			all = append(all, record{key: key})
		}
	}
	return all
}

func (s *state) write(writes []scriptedWrite) {
	var changes []record
	for _, w := range writes {
		old, exists := s.live(s.revision)[w.key]
		lease := number(w.lease)
		switch {
		case w.expects != "" && number(w.expects) != old.main, w.lease == "same" && !exists, lease != 0 && !s.leases[lease]:
			return
		case w.value == "":
			changes = append(changes, s.deletions(w.deletes)...)
			continue
		case w.lease == "same":
			lease = old.lease
		}

		created := cmp.Or(old.created, s.revision+1)
		changes = append(changes, record{key: w.key, value: valueOf(w.value), created: created, version: old.version + 1, lease: lease})
	}
	s.commit(changes)
}

func (s *state) commit(changes []record) {
	if len(changes) > 0 {
		s.revision++
	}
	for i, r := range changes {
		r.main, r.sub = s.revision, int64(i)
		s.records = append(s.records, r)
	}
}

func (s *state) compact(revision int64) {
	live := s.live(revision)
	s.records = slices.DeleteFunc(s.records, func(r record) bool { return r.main < revision && live[r.key] != r })
	s.compacted = revision
}

// valueOf returns the stored form of a value in a script. It is an encrypted Kubernetes object, unless the value is "plain". Its
// size lets a page hold at most four records.
func valueOf(value string) string {
	if value != "plain" {
		value = "k8s:enc:" + value
	}
	return fmt.Sprintf("%-900s", value)
}

// A scriptedWrite holds the parts of a write in a script. The value of a deletion is empty.
type scriptedWrite struct{ key, value, end, lease, expects string }

var writeSyntax = regexp.MustCompile(`^(?:(\w+)=(\w+)(?:@(\w+))?|-(\w+)(?:\.\.(\w+))?)(?:\?(\d+))?$`)

// parseWrites returns the writes of a word, if it has any. Keys get a leading slash, as in Kubernetes.
func parseWrites(word string) (all []scriptedWrite) {
	for part := range strings.SplitSeq(word, "+") {
		m := writeSyntax.FindStringSubmatch(part)
		if m == nil {
			return nil
		}

		w := scriptedWrite{key: "/" + m[1] + m[4], value: m[2], lease: m[3], expects: m[6]}
		if m[5] != "" {
			w.end = "/" + m[5]
		}
		all = append(all, w)
	}
	return all
}

func (w scriptedWrite) deletes(r record) bool {
	if w.end == "" {
		return r.key == w.key
	}
	return w.key <= r.key && r.key < w.end
}

func (w scriptedWrite) operation() *pb.RequestOp {
	if w.value == "" {
		deletion := &pb.DeleteRangeRequest{Key: []byte(w.key), RangeEnd: []byte(w.end)}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: deletion}}
	}
	put := &pb.PutRequest{Key: []byte(w.key), Value: []byte(valueOf(w.value)), Lease: number(w.lease), IgnoreLease: w.lease == "same"}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
}

var memberChanges = map[string]raftpb.ConfChangeType{
	"add": raftpb.ConfChangeAddNode, "learner": raftpb.ConfChangeAddLearnerNode, "remove": raftpb.ConfChangeRemoveNode,
}

// encode returns the type and the data of the raft entry for a word.
func encode(word string) (raftpb.EntryType, []byte) {
	name, n := nameAndNumber(word)
	if kind, ok := memberChanges[name]; ok {
		change := &raftpb.ConfChange{Type: &kind, NodeId: new(uint64(n)), Context: memberJSON(n, name == "learner")}
		return raftpb.EntryConfChange, must.Get(proto.Marshal(change))
	}

	r := &pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1}}
	switch name {
	case "elect", "bump":
		return raftpb.EntryNormal, nil
	case "v2":
		return raftpb.EntryNormal, []byte("\x12\x03PUT\x1a\x04/1/a") // the method and the path
	case "grant":
		r.LeaseGrant = &pb.LeaseGrantRequest{ID: n, TTL: 60}
	case "revoke":
		r.LeaseRevoke = &pb.LeaseRevokeRequest{ID: n}
	case "compact":
		r.Compaction = &pb.CompactionRequest{Revision: n}
	case "disarm":
		r.Alarm = &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, Alarm: pb.AlarmType_NOSPACE}
	default:
		r.Txn = transactionOf(word)
	}
	return raftpb.EntryNormal, must.Get(proto.Marshal(r))
}

func transactionOf(word string) *pb.TxnRequest {
	writes := parseWrites(word)
	if len(writes) == 0 {
		panic("unknown word in a script: " + word)
	}

	txn := new(pb.TxnRequest)
	for _, w := range writes {
		txn.Success = append(txn.Success, w.operation())
		if w.expects != "" {
			revision := &pb.Compare_ModRevision{ModRevision: number(w.expects)}
			txn.Compare = append(txn.Compare, &pb.Compare{Key: []byte(w.key), Target: pb.Compare_MOD, TargetUnion: revision})
		}
	}
	return txn
}

func memberJSON(id int64, isLearner bool) []byte {
	return fmt.Appendf(nil, `{"id":%d,"name":"m%[1]d","isLearner":%t}`, id, isLearner)
}

func nameAndNumber(word string) (string, int64) {
	name, n, _ := strings.Cut(word, ":")
	return name, number(n)
}

// number returns 0 for a text that is not a number.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
