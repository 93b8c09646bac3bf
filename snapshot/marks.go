package snapshot

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Marks describe the keys that a cluster had created last. A key keeps the revision of its creation, so marks can be compared
// after a compaction, unlike a HashKV: a cluster that has another key from those revisions has another history.
type Marks struct {
	Of      string `json:"of"`      // the range of keys: "leases", "masterleases" or "all"
	First   int64  `json:"first"`   // Created has each key from revision First
	Last    int64  `json:"last"`    // to revision Last that existed at Last
	Created string `json:"created"` // for each, its revision and 4 bits of a hash: too few to confirm a guess of its name

	// Modified is the sum of the revisions at which those keys were last changed. It can be compared until Last is compacted.
	Modified int64 `json:"modified,omitempty"`
}

const (
	// marksOfLeases are small, and there is about one for each node.
	marksOfLeases = "leases"
	// marksOfAPIServers are created whenever a kube-apiserver starts.
	marksOfAPIServers = "masterleases"
	marksOfAll        = "all"
	// maxMarkedSize limits the db for marksOfAll, in bytes: a member reads the whole range into memory.
	maxMarkedSize = 16 << 20
	maxMarks      = 16
)

func markOf(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf("%d:%x", kv.CreateRevision, sha256.Sum256(kv.Key)[0]>>4)
}

// created returns the newest keys that were created in the revisions of some marks. It returns nil if that costs too much or fails:
// a backup must not depend on it. It reads at a revision; 0 is the current one.
func (m *Member) created(ctx context.Context, in Marks, revision int64) *pb.RangeResponse {
	r := &pb.RangeRequest{
		KeysOnly: true, Serializable: true, MinCreateRevision: in.First, MaxCreateRevision: in.Last,
		SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_DESCEND, Limit: maxMarks, Revision: revision,
	}
	switch {
	case m == nil || m.client == nil:
		return nil
	case in.Of == marksOfLeases, in.Of == marksOfAPIServers:
		r.Key, r.RangeEnd = []byte("/registry/"+in.Of+"/"), []byte("/registry/"+in.Of+"0")
	case in.Of == marksOfAll && m.Status.DbSizeInUse <= maxMarkedSize:
		r.Key, r.RangeEnd = []byte{0}, []byte{0}
	default:
		return nil
	}
	ctx, cancel := m.short(ctx)
	defer cancel()
	found, err := pb.NewKVClient(m.client.ActiveConnection()).Range(ctx, r)
	if err != nil || found.GetHeader().GetMemberId() != m.ID {
		return nil
	}
	return found
}

// marks returns the marks of the member's current revision.
func (m *Member) marks(ctx context.Context) (all []Marks) {
	for _, of := range []string{marksOfLeases, marksOfAPIServers, marksOfAll} {
		found := m.created(ctx, Marks{Of: of}, 0)
		if found == nil { // a member that hangs is not asked twice
			break
		}
		if len(found.Kvs) == 0 {
			continue
		}
		var created []string
		for _, kv := range found.Kvs {
			created = append(created, markOf(kv))
		}
		marks := Marks{Of: of, Last: found.Header.Revision, Created: strings.Join(created, " ")}
		if found.More { // the oldest revision may have created more keys
			marks.First = found.Kvs[len(found.Kvs)-1].CreateRevision + 1
		}
		marks.Modified = marks.sumModified(found.Kvs)
		all = append(all, marks)
	}
	return all
}

func (m Marks) sumModified(kvs []*mvccpb.KeyValue) (sum int64) {
	for _, kv := range kvs {
		if kv.CreateRevision >= m.First {
			sum += kv.ModRevision
		}
	}
	return sum
}

// Follows reports whether id, raft log and content of a backup continue those of an earlier one, as far as the manifests show.
func (m *Manifest) Follows(earlier *Manifest) bool {
	isLater := m.RaftTerm >= earlier.RaftTerm && m.RaftIndex >= earlier.RaftIndex && m.Revision >= earlier.Revision
	return m.Cluster.ID == earlier.Cluster.ID && isLater && !slices.ContainsFunc(m.origin().Marks, func(ours Marks) bool {
		return slices.ContainsFunc(earlier.origin().Marks, ours.contradict)
	})
}

// contradict reports whether the marks have a key that earlier marks lack, although it was created in their revisions.
func (m Marks) contradict(earlier Marks) bool {
	return m.Of == earlier.Of && slices.ContainsFunc(strings.Fields(m.Created), func(mark string) bool {
		number, _, _ := strings.Cut(mark, ":")
		created, _ := strconv.ParseInt(number, 10, 64) // etcdha wrote it, and the manifest has a checksum
		return created >= earlier.First && created <= earlier.Last && !slices.Contains(strings.Fields(earlier.Created), mark)
	})
}

// likeness counts the live keys from the marked revisions. The backup has the shared keys, and lacks the foreign keys.
type likeness struct {
	shared, foreign int
	ranges          int  // the member has answered for this many of the marked ranges
	hasOtherChanges bool // see [Marks.Modified]
}

// differs and matches are both false without evidence.
func (l likeness) differs() bool { return l.foreign > 0 || l.hasOtherChanges }

func (l likeness) matches() bool { return l.shared > 0 && !l.differs() }

func (m *Member) compareMarks(ctx context.Context, b *Backup) (l likeness) {
	for _, marks := range b.origin().Marks {
		found := m.created(ctx, marks, 0)
		if found == nil {
			continue
		}
		l.ranges++
		l.hasOtherChanges = l.hasOtherChanges || m.hasOtherChanges(ctx, marks)
		for _, kv := range found.Kvs {
			if slices.Contains(strings.Fields(marks.Created), markOf(kv)) {
				l.shared++
			} else if found.Header.Revision >= marks.Last { // a member that is behind has keys that were deleted since
				l.foreign++
			}
		}
	}
	return l
}

func (m *Member) hasOtherChanges(ctx context.Context, marks Marks) bool {
	if marks.Modified == 0 {
		return false
	}
	then := m.created(ctx, marks, marks.Last)
	return then != nil && marks.sumModified(then.Kvs) != marks.Modified
}
