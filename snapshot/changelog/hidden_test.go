package changelog

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

// deletedLog has the sorted keys of a log whose objects were all deleted, and counts how many are listed.
type deletedLog struct {
	storage.Versioner
	keys    []string
	canSkip bool
	listed  int
}

func (d *deletedLog) Versions(_ context.Context, _, after string) iter.Seq2[[]storage.Version, error] {
	return func(yield func([]storage.Version, error) bool) {
		for _, key := range d.keys {
			if d.canSkip && key <= after {
				continue
			}
			if d.listed++; !yield([]storage.Version{{File: storage.File{Object: storage.Object{Key: key}}, Deleted: true}}, nil) {
				return
			}
		}
	}
}

func TestHiddenSkipsWhatWasMerged(t *testing.T) {
	const large = MergeAtOnce * MergeAtOnce
	const segments = 5*large + 2*MergeAtOnce + 3

	w := newWritten(t)
	var keys []string
	for _, size := range []int64{1, MergeAtOnce, large} {
		for to := size; to <= segments; to += size {
			keys = append(keys, w.prefix()+(&object{from: to - size + 1, to: to, merged: size > 1}).name())
		}
	}
	slices.Sort(keys)

	for canSkip, most := range map[bool]int{true: 200, false: len(keys) + 10} {
		store := &deletedLog{keys: keys, canSkip: canSkip}
		found, err := w.Hidden(t.Context(), store, time.Time{})
		if err != nil || len(found) != 5+2+3 {
			t.Fatalf("skipping %t: got %d objects and the error %v, want 10 objects", canSkip, len(found), err)
		}
		expect.Equal(t, fmt.Sprintf("skipping %t: last key", canSkip), found[9].Key, w.key(segments))
		if store.listed > most {
			t.Errorf("skipping %t: listed %d objects, want at most %d", canSkip, store.listed, most)
		}
	}
}
