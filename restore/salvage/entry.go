package salvage

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"sort"

	"go.etcd.io/raft/v3/raftpb"
)

// Position is the place of an entry in the raft log.
type Position struct{ Term, Index uint64 }

// Compare orders positions as raft does: by term, then by index. Among the logs of any majority of the members, the log
// with the highest last position contains every committed entry.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index))
}

// An entry describes a raft log entry. Its data stays in the WAL file until it is loaded.
type entry struct {
	Position
	frame
	previous  uint64 // term of the preceding entry, or 0 if unknown
	sum       uint32 // checksum of the entry's data
	committed bool
}

func (e entry) load() (*raftpb.Entry, error) {
	record, err := e.read()
	loaded := new(raftpb.Entry)
	if err == nil {
		err = unmarshalStrictly(record.Data, loaded)
	}
	if err == nil && crc32.Checksum(loaded.Data, castagnoli) != e.sum {
		err = errors.New("it has changed since it was checked")
	}
	if err != nil {
		return nil, fmt.Errorf("read entry %d in %s: %w", e.Index, e.file.Name(), err)
	}
	return loaded, nil
}

// entries is a list of raft entries, sorted by index. It may have gaps.
type entries []entry

// after returns the entries whose index is greater than the given index.
func (s entries) after(index uint64) entries {
	return s[sort.Search(len(s), func(i int) bool { return s[i].Index > index }):]
}

// upTo returns the entries up to and including an index.
func (s entries) upTo(index uint64) entries { return s[:len(s)-len(s.after(index))] }

// following returns the consecutive entries that start at index+1. It stops at the first gap.
func (s entries) following(index uint64) entries {
	s = s.after(index)
	return s[:sort.Search(len(s), func(i int) bool { return s[i].Index-index != uint64(i)+1 })]
}

// covers reports whether s contains every entry in the index range (after, upTo].
func (s entries) covers(after, upTo uint64) bool {
	return after+uint64(len(s.following(after))) >= upTo
}

// lastIndex returns the index of the last entry, or 0 if s is empty.
func (s entries) lastIndex() uint64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].Index
}
