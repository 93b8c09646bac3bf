package replay

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// segments returns a reader with one segment for each revision. The reader returns end after the last one.
func segments(revisions []int64, end error) reader {
	return func(_ context.Context, each func(*changelog.Segment) error) error {
		for _, revision := range revisions {
			put := &mvccpb.KeyValue{Key: fmt.Append(nil, "key-", revision), CreateRevision: revision, ModRevision: revision, Version: 1}
			events, err := changelog.AppendEvent(nil, &mvccpb.Event{Kv: put})
			if err != nil {
				return err
			}
			s := &changelog.Segment{Header: changelog.Header{First: revision, Last: revision}}
			s.Records = changelog.AppendRevision(nil, time.Unix(revision, 0), events)
			if err := each(s); err != nil {
				return err
			}
		}
		return end
	}
}

// Whether the log or the replay ends first, the file is at the revision of the state.
func TestTheFileIsAtTheRevisionOfTheState(t *testing.T) {
	damage := fail.Verificationf("the segment is damaged")
	for _, c := range []struct {
		name        string
		read        reader
		until, want int64
		err         error
	}{
		{"the whole log", segments([]int64{3, 4, 5}, nil), 5, 5, nil},
		{"a part of the log", segments([]int64{3, 4, 5, 6, 7}, nil), 4, 4, nil},
		{"damage after the revision", segments([]int64{3, 4}, damage), 4, 4, nil},
		{"damage before the revision", segments([]int64{3, 4}, damage), 5, 4, damage},
		{"a lost key after the revision", segments([]int64{3, 4}, seal.ErrNoIdentity), 4, 4, nil},
		{"an outage after the revision", segments([]int64{3, 4}, storage.ErrUnavailable), 4, 4, storage.ErrUnavailable},
		{"a hole after the revision", segments([]int64{3, 5}, nil), 3, 3, nil},
		{"a hole", segments([]int64{3, 5, 6, 7}, nil), 7, 3, fail.ErrVerification},
	} {
		t.Run(c.name, func(t *testing.T) {
			backup := dbtest.New(t)
			base := backup.Put("key", "value")
			backup.Apply(1, 1)
			backup.Close()
			d, err := open(t.Context(), backup.Path, State{Base: base, Revision: base})
			if err != nil {
				t.Fatal(err)
			}
			if err := d.apply(t.Context(), c.read, c.until); !errors.Is(err, c.err) || d.state.Revision != c.want {
				t.Errorf("apply: revision %d, %v; want %d, %v", d.state.Revision, err, c.want, c.err)
			}
			if err := d.close(); err != nil {
				t.Fatal(err)
			}
			if d, err = open(t.Context(), backup.Path, State{Revision: c.want}); err != nil { // checks the revision of the file
				t.Fatal(err)
			}
			if err := d.close(); err != nil {
				t.Error(err)
			}
		})
	}
}
