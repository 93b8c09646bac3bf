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

// Compare orders positions as raft does. Among a majority of the members, the log with the latest last entry has every
// committed entry.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index))
}

// An entry of the raft log. Its data stay in the WAL.
type entry struct {
	Position
	frame
	previous  uint64 // term of the entry before it; 0: not known
	sum       uint32 // of its data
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

// entries are in order of their indexes, some of which can be missing.
type entries []entry

// after returns the entries with a higher index.
func (s entries) after(index uint64) entries {
	return s[sort.Search(len(s), func(i int) bool { return s[i].Index > index }):]
}

// upTo returns the entries up to and including an index.
func (s entries) upTo(index uint64) entries { return s[:len(s)-len(s.after(index))] }

// following returns the entries after an index, up to the first missing one.
func (s entries) following(index uint64) entries {
	s = s.after(index)
	return s[:sort.Search(len(s), func(i int) bool { return s[i].Index-index != uint64(i)+1 })]
}

// covers reports whether all entries after one index and up to another one are there.
func (s entries) covers(after, upTo uint64) bool {
	return after+uint64(len(s.following(after))) >= upTo
}

// lastIndex returns that of the last entry, or 0.
func (s entries) lastIndex() uint64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].Index
}
