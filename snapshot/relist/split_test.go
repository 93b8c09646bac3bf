package relist

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

type seeker struct {
	storage.Store
	*store
	ranges atomic.Int32
}

func (s *seeker) ListAfter(_ context.Context, _, after string) iter.Seq2[storage.Object, error] {
	var err error
	if after != "" && s.ranges.Add(1) == parts {
		err = s.err
	}
	return func(yield func(storage.Object, error) bool) {
		for _, key := range s.keys {
			if key > after && !yield(storage.Object{Key: key}, err) {
				return
			}
		}
	}
}

func (s *seeker) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return s.ListAfter(ctx, prefix, "")
}

func TestASplitListingIsTheSame(t *testing.T) {
	for _, c := range []struct {
		backups int
		err     error
		ranges  int32
	}{{3000, nil, 0}, {20_000, nil, parts}, {20_000, errors.ErrUnsupported, parts}} {
		s := &seeker{store: newStore(c.backups)}
		s.add(1000 * time.Hour)
		s.keys, s.err = append(s.keys, prefix+"notes"), c.err
		got, err := collect(List(t.Context(), s, prefix, func() time.Time { return s.now }))
		name := fmt.Sprintf("%+v", c)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !slices.EqualFunc(got, s.keys, func(o storage.Object, key string) bool { return o.Key == key }) {
			t.Errorf("%s: got %d objects, want the %d of the store in the same order", name, len(got), len(s.keys))
		}
		expect.Equal(t, name+": ranges", s.ranges.Load(), c.ranges)
	}
}
