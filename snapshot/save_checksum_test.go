package snapshot_test

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// If the spool changes after it was hashed, the stored object is intact but decodes to other bytes. The read-back refuses it.
func TestReadBackRefusesAnObjectWithOtherContent(t *testing.T) {
	for _, from := range []snapshot.From{snapshot.FromHost, snapshot.FromStream} {
		t.Run(string(from), func(t *testing.T) {
			h := newHostMember(t)
			h.beforeSave = func(s *saving) { s.options.Catalogs = []*snapshot.Catalog{s.catalog} }
			if _, log, err := h.save(t, from); err != nil {
				t.Fatalf("with an intact spool: %v\n%s", err, log)
			}

			for name, fromEnd := range map[string]int64{"db": 100, "trailer": 1} {
				h.beforeSave = func(s *saving) { changeSpoolBeforeUpload(s, fromEnd) }
				s, _, err := h.save(t, from)

				if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), "decoded data differs") {
					t.Errorf("with a changed %s: %v", name, err)
				}
				s.wantNothingListed()
			}
		})
	}
}

// changeSpoolBeforeUpload holds the upload back until FILE, which is the spool, is verified and complete. It then changes a byte near
// its end, which is beyond what the compression reads ahead.
func changeSpoolBeforeUpload(s *saving, fromEnd int64) {
	changed := make(chan struct{})
	inner := s.catalog.Store
	s.through(&faulty{put: func(ctx context.Context, key string, r io.Reader) error {
		select {
		case <-changed:
			return inner.Put(ctx, key, r)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}})

	s.options.Waiting = func(func() string) func() {
		defer close(changed)

		content := must.Get(os.ReadFile(s.file()))
		at := int64(len(content)) - fromEnd
		f := must.Get(os.OpenFile(s.file(), os.O_WRONLY, 0))
		must.Get(f.WriteAt([]byte{^content[at]}, at))
		must.Do(f.Close())
		return func() {}
	}
}
