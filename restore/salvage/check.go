package salvage

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/maphash"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A check is the result of comparing the records of a db with each other and with the raft log. The comparison is
// necessary because bbolt has no checksums: if the write of a page was lost, the page still holds valid content from an
// earlier commit.
type check struct {
	*merge
	err       error  // the first inconsistency that was found
	missing   ranges // revisions that are lost or wrong; all other revisions appear to be correct
	revision  int64
	newestPut int64 // revision of the newest put. It is reliable, because a put's record stores its revision twice.
	count     int   // number of records

	anchors []anchor
	updated int              // number of records that the log updates or deletes
	patches map[string]patch // repairs from the raft log, by the raw key of the damaged record
	logged  int64            // revision of the last put that was found in the log

	// diverged is the raft index up to which the log may differ from the entries that the db applied. It is 0 if no
	// divergence was found.
	diverged uint64

	wrongIndex bool // the records do not match the db's consistent index
	mayLackEnd bool // the db lacks a logged write, but etcd may have refused that write

	donors     map[*tree]int   // number of records that were taken from each other tree
	unverified int             // number of values that exist in only one db
	suspects   map[string]bool // raw keys of the records that exist in only one db and look damaged
}

// checker holds the temporary state that is needed to compute a check.
type checker struct {
	*check
	history    *history
	previous   dbfile.Record // the previous record; only its revision fields are valid
	newest     newestRecords
	versions   *dbfile.KeyMap   // versionDigest of the newest record of each key
	orphans    map[string]int64 // keys whose lease does not exist
	unlogged   ranges           // revision ranges that contain the puts that were not found in the log
	kubernetes bool
}

// checkRecords reads all records of m, and compares them with each other and with the raft log.
func checkRecords(ctx context.Context, m *merge, h *history) (*check, error) {
	c := &checker{
		check: &check{
			merge: m, missing: m.missing(), patches: make(map[string]patch), donors: make(map[*tree]int), suspects: make(map[string]bool),
		},
		history: h, newest: newestRecords{dbfile.NewKeyMap()}, versions: dbfile.NewKeyMap(),
		orphans: make(map[string]int64),
	}
	if m.lacksBeginning() {
		c.contradict(1, noEnd, "the db's oldest revisions are missing")
	}

	for r := range m.records(ctx, h) {
		c.add(r)
	}
	c.revision = max(c.previous.Main, m.CompactRevision, 1)

	// A db is incomplete if its newest record is older than its last compaction. There is one exception: in etcd before
	// 3.5.16, a compaction could remove the newest record. Kubernetes never compacts up to the newest revision, so the rule
	// holds for a Kubernetes db with any etcd version.
	endsEarly := c.previous.Main < m.CompactRevision && m.CompactRevision > 1
	keepsNewest := m.StorageVersion != "" || c.kubernetes
	if endsEarly && keepsNewest && !c.missing.has(noEnd) {
		c.contradict(1, noEnd, "the db is incomplete: it ends at revision %d, before the revision of its last compaction",
			c.previous.Main)
	}

	err := c.compareWithLog(ctx)
	return c.check, cmp.Or(err, context.Cause(ctx))
}

// contradict records an inconsistency, and marks the revisions from first to last as unusable.
func (c *check) contradict(first, last int64, format string, args ...any) {
	c.missing.add(first, last)
	c.recordError(format, args...)
}

func (c *check) recordError(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

func (c *checker) add(r mergedRecord) {
	if r.from != c.tree {
		c.donors[r.from]++
	}
	if r.disputed {
		c.contradict(r.Main, r.Main, "revision %d differs between the copies of the data", r.Main)
	}

	// Skip the marker of a revision bump, which has no key.
	if len(r.Key) > 0 {
		before, _ := c.newest.get(r.Key)
		c.checkSequence(r.Record)
		c.checkVersion(r.Record)
		if !r.Tombstone && c.findInLog(r.Record, before) {
			r.confirmed = true
		}
		c.addValue(r)
	}

	c.previous = r.Record
	c.count++
}

// checkSequence checks that no revision after the compaction is skipped.
func (c *checker) checkSequence(r dbfile.Record) {
	before := max(c.previous.Main, c.CompactRevision, 1)
	beginsNext := r.Main == before+1 && r.Sub == 0
	continuesPrevious := r.Main == c.previous.Main && r.Sub == c.previous.Sub+1
	follows := beginsNext || continuesPrevious
	if r.Main <= c.CompactRevision || follows || c.missing.has(min(before+1, r.Main)) {
		return
	}

	c.contradict(max(c.previous.Main, 1), r.Main, "revisions %d to %d are missing", min(before+1, r.Main), r.Main-1+min(r.Sub, 1))
}

// checkVersion checks that a record's version is consistent with the previous record of the same key.
func (c *checker) checkVersion(r dbfile.Record) {
	before, exists := c.newest.get(r.Key)
	version, _ := c.versions.Get(r.Key)
	c.newest.set(r)
	c.versions.Set(r.Key, versionDigest(r.CreateRevision, r.Version))

	gaps := c.missing.from(max(before, r.CreateRevision))
	if r.Version == 1 {
		gaps = c.missing.from(before)
	}

	fits := true
	switch {
	case r.Version == 1 && r.CreateRevision != r.Main:
		before = r.Main
		fits = false
	case r.Main < c.FinishedCompact:
		// The record is older than the last finished compaction. Among such records, a key can have only one, and it must be
		// a put.
		fits = before == 0 && !r.Tombstone
		before = 0
	case r.Main <= c.CompactRevision, len(gaps) > 0 && gaps[0].First <= r.Main: // the key's previous record may be compacted or lost
	case r.Tombstone:
		fits = exists
	case r.Version == 1:
		fits = !exists
	default:
		// The digest already differs for a key that does not exist, unless two hashes collide.
		fits = exists && version == versionDigest(r.CreateRevision, r.Version-1)
	}

	if !fits {
		c.contradict(max(before, 1), max(r.Main, c.CompactRevision),
			"revision %d is inconsistent with earlier revisions of the same key", r.Main)
	}
}

func versionDigest(created, version int64) uint64 {
	return maphash.Comparable(digestSeed, [...]int64{created, version})
}

func (c *checker) addValue(r mergedRecord) {
	delete(c.orphans, string(r.Key))
	if r.Tombstone {
		return
	}

	c.newestPut = r.Main
	c.kubernetes = c.kubernetes || bytes.HasPrefix(r.Value, []byte("k8s"))
	if _, exists := c.leases[r.Lease]; r.Lease != 0 && !exists {
		c.orphans[string(r.Key)] = r.Lease
	}

	if !r.confirmed {
		c.unverified++
		if looksDamaged(r.Record) {
			c.suspects[string(r.RawKey)] = true
		}
	}
}
