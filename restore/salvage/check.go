package salvage

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/maphash"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A check is the result of comparing the records of a db with each other and with the log. bbolt has no checksums, and a page that was not
// written still has valid content from an earlier commit.
type check struct {
	*merge
	err       error  // the first contradiction
	missing   ranges // the records of all other revisions are right, as far as can be seen
	revision  int64
	newestPut int64 // unlike a deletion, a put repeats its revision
	count     int   // of the records

	anchors    []anchor
	updated    int              // number of records that the log updates or deletes
	patches    map[string]patch // by the raw key of a record
	logged     int64            // revision of the last put that the log has
	diverged   uint64           // index up to which the log can have other entries than the db has applied; 0: none
	wrongIndex bool             // the records are not those of the consistent index
	mayLackEnd bool             // it lacks a write, which may have been refused

	donors     map[*tree]int   // number of records that were taken from each other tree
	unverified int             // number of values with a single copy
	suspects   map[string]bool // the raw keys of the records among them that look damaged
}

// checker has what is needed only during a check.
type checker struct {
	*check
	history    *history
	previous   dbfile.Record // only its revision is valid
	newest     newestRecords
	versions   *dbfile.KeyMap   // versionDigest of the newest record of each key
	orphans    map[string]int64 // keys whose lease does not exist
	unlogged   ranges           // the revisions of puts that the log does not have, and others between them
	kubernetes bool
}

func checkRecords(ctx context.Context, m *merge, h *history) (*check, error) {
	c := &checker{
		check: &check{
			merge: m, missing: m.missing(), patches: make(map[string]patch), donors: make(map[*tree]int), suspects: make(map[string]bool),
		},
		history: h, newest: newestRecords{dbfile.NewKeyMap()}, versions: dbfile.NewKeyMap(),
		orphans: make(map[string]int64),
	}
	if m.lacksBeginning() {
		c.contradiction(1, noEnd, "the db's oldest revisions are missing")
	}
	for r := range m.records(ctx, h) {
		c.add(r)
	}
	c.revision = max(c.previous.Main, m.CompactRevision, 1)
	// Before etcd 3.5.16, a compaction could remove the newest record. Kubernetes never compacts that far.
	if c.previous.Main < m.CompactRevision && m.CompactRevision > 1 && (m.StorageVersion != "" || c.kubernetes) && !c.missing.has(noEnd) {
		c.contradiction(1, noEnd, "the db is incomplete: it ends at revision %d, before the revision of its last compaction",
			c.previous.Main)
	}
	err := c.compareWithLog(ctx)
	return c.check, cmp.Or(err, context.Cause(ctx))
}

// contradiction notes that the records of some revisions cannot be trusted.
func (c *check) contradiction(first, last int64, format string, args ...any) {
	c.missing.add(first, last)
	c.note(format, args...)
}

func (c *check) note(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

func (c *checker) add(r mergedRecord) {
	if r.from != c.tree {
		c.donors[r.from]++
	}
	if r.disputed {
		c.contradiction(r.Main, r.Main, "revision %d differs between the copies of the data", r.Main)
	}
	if len(r.Key) > 0 { // not the marker of a restore that has raised the revision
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
	follows := r.Main == before+1 && r.Sub == 0 || r.Main == c.previous.Main && r.Sub == c.previous.Sub+1
	if r.Main <= c.CompactRevision || follows || c.missing.has(min(before+1, r.Main)) {
		return
	}
	c.contradiction(max(c.previous.Main, 1), r.Main, "revisions %d to %d are missing", min(before+1, r.Main), r.Main-1+min(r.Sub, 1))
}

// checkVersion compares a record with the previous one of its key.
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
		before, fits = r.Main, false
	case r.Main < c.FinishedCompact: // a compaction leaves one put for each key
		before, fits = 0, before == 0 && !r.Tombstone
	case r.Main <= c.CompactRevision, len(gaps) > 0 && gaps[0].First <= r.Main: // the previous record can be gone
	case r.Tombstone:
		fits = exists
	case r.Version == 1:
		fits = !exists
	default:
		fits = exists && version == versionDigest(r.CreateRevision, r.Version-1)
	}
	if !fits {
		c.contradiction(max(before, 1), max(r.Main, c.CompactRevision),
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
