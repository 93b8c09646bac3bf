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

// Marks is a sample of the etcd keys that a cluster created most recently. It serves as a fingerprint of the cluster's history.
//
// The sample covers a range of revisions. If a cluster has a key that was created in this range but is not in the sample, then
// that cluster has a different history. Unlike a HashKV, marks remain comparable after a compaction, because a key keeps its
// creation revision.
type Marks struct {
	Of    string `json:"of"`    // the sampled key range: "leases", "masterleases" or "all"
	First int64  `json:"first"` // the first sampled revision
	Last  int64  `json:"last"`  // the last sampled revision

	// Created lists the keys that were created between the revisions First and Last, and still existed at Last. Each entry
	// holds a key's creation revision and 4 bits of the key's hash. With so few bits, a reader of the manifest cannot use
	// the hash to confirm a guess of the key's name.
	Created string `json:"created"`

	// Modified is the sum of the sampled keys' modification revisions, as of revision Last. The same sum can be computed in
	// a live cluster for comparison, as long as that cluster has not compacted revision Last.
	Modified int64 `json:"modified,omitempty"`
}

const (
	// marksOfLeases samples the Kubernetes Leases. They are small, and there is about one per node.
	marksOfLeases = "leases"

	// marksOfAPIServers samples the keys that each kube-apiserver creates when it starts.
	marksOfAPIServers = "masterleases"

	marksOfAll = "all"

	// maxMarkedSize is the largest db, in bytes, for which all keys are sampled. The limit is needed because the member reads the
	// whole key range into memory.
	maxMarkedSize = 16 << 20

	maxMarks = 16
)

func markOf(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf("%d:%x", kv.CreateRevision, sha256.Sum256(kv.Key)[0]>>4)
}

// createdKeys asks the member for its most recently created keys. The Marks argument supplies the key range to search, and
// the range of creation revisions. The read happens at the given revision, or at the current revision for 0.
//
// If the query is too expensive or fails, createdKeys returns nil instead of an error, because a failure to sample keys must
// not fail a backup.
func (m *Member) createdKeys(ctx context.Context, in Marks, revision int64) *pb.RangeResponse {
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

	ctx, cancel := m.withTimeout(ctx)
	defer cancel()
	found, err := pb.NewKVClient(m.client.ActiveConnection()).Range(ctx, r)
	if err != nil || found.GetHeader().GetMemberId() != m.ID {
		return nil
	}
	return found
}

// marks samples the member's most recently created keys in each key range.
func (m *Member) marks(ctx context.Context) (all []Marks) {
	for _, of := range []string{marksOfLeases, marksOfAPIServers, marksOfAll} {
		found := m.createdKeys(ctx, Marks{Of: of}, 0)
		if found == nil { // the member may be hanging, so do not query it again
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
		if found.More { // leave out the oldest revision, because the query's limit may have cut off some of its keys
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

// Follows reports whether m continues the history of an earlier backup. It compares the cluster id, raft position and
// key samples in the two manifests.
func (m *Manifest) Follows(earlier *Manifest) bool {
	isLater := m.RaftTerm >= earlier.RaftTerm && m.RaftIndex >= earlier.RaftIndex && m.Revision >= earlier.Revision
	if m.Cluster.ID != earlier.Cluster.ID || !isLater {
		return false
	}

	for _, ours := range m.origin().Marks {
		if slices.ContainsFunc(earlier.origin().Marks, ours.contradict) {
			return false
		}
	}
	return true
}

// contradict reports whether the sample m and an earlier sample come from different histories. They do if m has a key that the
// earlier sample lacks, although the key was created within the earlier sample's range of revisions.
func (m Marks) contradict(earlier Marks) bool {
	if m.Of != earlier.Of {
		return false
	}

	for mark := range strings.FieldsSeq(m.Created) {
		number, _, _ := strings.Cut(mark, ":")

		// Parsing cannot fail: etcdha itself wrote this number to the manifest, and a checksum protects the manifest.
		created, _ := strconv.ParseInt(number, 10, 64)
		isInRange := created >= earlier.First && created <= earlier.Last
		if isInRange && !slices.Contains(strings.Fields(earlier.Created), mark) {
			return true
		}
	}
	return false
}

// markComparison is the result of comparing a live member's keys with a backup's [Marks].
type markComparison struct {
	// shared counts the sampled live keys that the backup also has. foreign counts the sampled live keys that the backup lacks.
	shared, foreign int

	ranges          int  // the number of key ranges that were queried successfully
	hasOtherChanges bool // the modification revisions differ; see [Marks.Modified]
}

// differs reports whether the member's history is known to differ from the backup's. If no keys could be compared, the
// methods differs and matches both return false.
func (l markComparison) differs() bool { return l.foreign > 0 || l.hasOtherChanges }

func (l markComparison) matches() bool { return l.shared > 0 && !l.differs() }

func (m *Member) compareMarks(ctx context.Context, b *Backup) (l markComparison) {
	for _, marks := range b.origin().Marks {
		found := m.createdKeys(ctx, marks, 0)
		if found == nil {
			continue
		}
		l.ranges++
		l.hasOtherChanges = l.hasOtherChanges || m.hasOtherChanges(ctx, marks)

		for _, kv := range found.Kvs {
			if slices.Contains(strings.Fields(marks.Created), markOf(kv)) {
				l.shared++
			} else if found.Header.Revision >= marks.Last {
				// The backup's sample lacks this key. That counts as a difference only if the member has reached the sampled
				// revision. A lagging member may still have a key that was deleted before the backup.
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
	atLast := m.createdKeys(ctx, marks, marks.Last)
	return atLast != nil && marks.sumModified(atLast.Kvs) != marks.Modified
}
