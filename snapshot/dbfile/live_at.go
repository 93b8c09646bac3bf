package dbfile

import (
	"context"
	"errors"
)

// ForEachLiveAt is like [File.ForEachLive], but shows the state at an older revision. For every key that existed at
// that revision, it calls fn with the record that was current. The revision must not be below the file's compact
// revision.
func (f *File) ForEachLiveAt(ctx context.Context, revision int64, fn func(Record) error) error {
	content, err := f.Content(ctx)
	if err != nil {
		return err
	}

	// Find the keys that changed after the last finished compaction. All other keys have only one record.
	newest := newKeySet()
	err = f.forEachUntil(ctx, content.FinishedCompact+1, revision, func(r Record) error {
		newest.put(r)
		return nil
	})
	if err != nil {
		return err
	}

	return f.forEachUntil(ctx, 0, revision, func(r Record) error {
		main, deleted, changed := newest.newest(r.Key)
		// Skip deleted keys and superseded records. A put and the key's deletion can share one revision.
		superseded := changed && (deleted || main != r.Main)
		if r.Tombstone || superseded {
			return nil
		}
		return fn(r)
	})
}

// forEachUntil is like [File.ForEachRecord], but stops after the given revision.
func (f *File) forEachUntil(ctx context.Context, from, revision int64, fn func(Record) error) error {
	err := f.ForEachRecord(ctx, from, func(r Record) error {
		if r.Main > revision {
			return errStop
		}
		return fn(r)
	})
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}
