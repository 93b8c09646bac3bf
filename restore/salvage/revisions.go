package salvage

import (
	"cmp"
	"hash/crc32"
	"math"
	"slices"
	"sort"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Revisions is a range of etcd revisions, including both ends. It ignores the sub revisions within a transaction.
type Revisions struct{ First, Last int64 }

// noEnd is the upper bound of a revision range whose end is unknown.
const noEnd = math.MaxInt64

// ranges is a set of revisions. The ranges are sorted, and neither overlap nor touch.
type ranges []Revisions

// from returns the ranges that contain the given revision or lie after it.
func (s ranges) from(revision int64) ranges {
	return s[sort.Search(len(s), func(i int) bool { return s[i].Last >= revision }):]
}

func (s ranges) has(revision int64) bool {
	rest := s.from(revision)
	return len(rest) > 0 && rest[0].First <= revision
}

func (s *ranges) add(first, last int64) {
	if first > last {
		return
	}

	all := *s
	begin := len(all) - len(all.from(first-1))
	end := begin
	for ; end < len(all) && all[end].First-1 <= last; end++ {
		first = min(first, all[end].First)
		last = max(last, all[end].Last)
	}
	*s = slices.Replace(all, begin, end, Revisions{first, last})
}

func (s ranges) intersect(other ranges) (both ranges) {
	for _, a := range s {
		for _, b := range other.from(a.First) {
			if b.First > a.Last {
				break
			}
			both.add(max(a.First, b.First), min(a.Last, b.Last))
		}
	}
	return both
}

// newestRecords stores the revision of each key's newest record, and whether that record is a deletion.
type newestRecords struct{ keys *dbfile.KeyMap }

func (n newestRecords) set(r dbfile.Record) {
	packed := uint64(r.Main) << 1
	if !r.Tombstone {
		packed |= 1
	}
	n.keys.Set(r.Key, packed)
}

// get returns the revision of a key's newest record, or 0 if the key has no record. exists is false for a deleted or unknown key.
func (n newestRecords) get(key []byte) (revision int64, exists bool) {
	packed, _ := n.keys.Get(key)
	return int64(packed >> 1), packed&1 != 0
}

// digests holds a digest of each record of a db, sorted by revision.
type digests []recordDigest

type recordDigest struct {
	revision int64
	sub, sum uint32
}

func digestOf(r dbfile.RawRecord) recordDigest {
	return recordDigest{r.Main, uint32(r.Sub), crc32.Checksum(r.RawValue, castagnoli)}
}

// compare orders digests by revision.
func (a recordDigest) compare(b recordDigest) int {
	return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(a.sub, b.sub))
}

func (d digests) has(r dbfile.Record) bool {
	_, found := slices.BinarySearchFunc(d, recordDigest{revision: r.Main, sub: uint32(r.Sub)}, recordDigest.compare)
	return found
}

// compare compares the records of two dbs at the revisions that both contain. related reports whether most of the newest
// common records match. differs reports whether any common record does not match.
//
// Cluster ids cannot prove that dbs are related, because a restored cluster may reuse the old ids.
func (d digests) compare(other digests) (related, differs bool) {
	// Each matching record raises the score by one, and each differing record lowers it by one. The score stays within
	// ±maxScore, so the newest records decide. A limit of 2 keeps a single damaged record from changing the outcome.
	const maxScore = 2
	score := 0
	for _, own := range d {
		for len(other) > 0 && other[0].compare(own) < 0 {
			other = other[1:]
		}
		switch {
		case len(other) == 0 || other[0].compare(own) > 0:
		case other[0] == own:
			score = min(score+1, maxScore)
		default:
			score = max(score-1, -maxScore)
			differs = true
		}
	}

	return score > 0, differs
}
