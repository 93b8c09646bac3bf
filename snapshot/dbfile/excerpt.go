package dbfile

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
)

// Records are the records of a whole [File], or of an [Excerpt].
type Records interface {
	ForEachRecord(ctx context.Context, from int64, fn func(Record) error) error
	ForEachLiveAt(ctx context.Context, revision int64, fn func(Record) error) error
}

// A Range selects keys for an [Excerpt].
type Range struct {
	Key      string
	IsPrefix bool // select all keys that begin with Key
	KeysOnly bool // omit the values
}

// An Excerpt holds a few keys of a running member as they were at one revision. It has no history: each key has one record, and
// a deleted key has none. The sub revisions are unknown.
type Excerpt struct {
	Revision int64
	records  []Record // sorted by revision, and then by key
}

// NewExcerpt returns an excerpt with the given records. If a key has several records, the last one counts.
func NewExcerpt(revision int64, records []Record) *Excerpt {
	byKey := make(map[string]Record)
	for _, r := range records {
		byKey[string(r.Key)] = r
	}

	sorted := slices.SortedFunc(maps.Values(byKey), func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.Main, b.Main), bytes.Compare(a.Key, b.Key))
	})
	return &Excerpt{Revision: revision, records: sorted}
}

// ForEachRecord is like [File.ForEachRecord].
func (e *Excerpt) ForEachRecord(_ context.Context, from int64, fn func(Record) error) error {
	for _, r := range e.records {
		if r.Main < from {
			continue
		}
		if err := fn(r); err != nil {
			return err
		}
	}
	return nil
}

// ForEachLiveAt is like [File.ForEachLiveAt]. The revision must not be below e.Revision.
func (e *Excerpt) ForEachLiveAt(ctx context.Context, _ int64, fn func(Record) error) error {
	return e.ForEachRecord(ctx, 0, fn)
}
