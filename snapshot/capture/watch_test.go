package capture

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// newReceiver expects revision 10.
func newReceiver() *receiver {
	from := start{after: 9}
	c := &capture{Options: Options{Now: time.Now}}
	return &receiver{
		session:  &session{capture: c, member: &member{name: "m1", cluster: 1}, start: from, buffer: newBuffer(from)},
		revision: 10,
	}
}

// puts returns a response with a put of size bytes for each revision.
func puts(size int, revisions ...int64) *pb.WatchResponse {
	r := &pb.WatchResponse{Header: &pb.ResponseHeader{ClusterId: 1}}
	for _, revision := range revisions {
		r.Events = append(r.Events, &mvccpb.Event{
			Kv: &mvccpb.KeyValue{Key: []byte("k"), Value: make([]byte, size), CreateRevision: 1, ModRevision: revision, Version: 1},
		})
	}
	return r
}

func records(t *testing.T, s *changelog.Segment) (n int) {
	t.Helper()
	if err := s.ForEach(func(changelog.Record) error { n++; return nil }); err != nil {
		t.Fatal(err)
	}
	return n
}

// A watch that fails in the middle of a response leaves only whole revisions.
func TestAPartOfARevisionIsNeverTaken(t *testing.T) {
	r := newReceiver()
	if err := r.receive(t.Context(), puts(1, 10, 11, 11, 13)); !errors.Is(err, errSkipped) {
		t.Fatal(err)
	}
	s := r.buffer.take()
	expect.Equal(t, "first revision", s.First, 10)
	expect.Equal(t, "last revision", s.Last, 11)
	expect.Equal(t, "records", records(t, s), 3)
}

// Otherwise, a restore would take the first interval of each capture for a pause.
func TestTheBacklogEndsASegment(t *testing.T) {
	r := newReceiver()
	r.buffer.backlogEnd = 11
	done := make(chan error, 1)
	go func() { done <- r.receive(t.Context(), puts(1, 10, 11, 12)) }()

	select {
	case <-r.buffer.full:
	case err := <-done:
		t.Fatalf("the watch has gone on after the backlog, and returned %v", err)
	}
	expect.Equal(t, "end of the first segment", r.buffer.take().Last, 11)
	expect.NoError(t, <-done)
	expect.Equal(t, "end of the second segment", r.buffer.take().Last, 12)
}

func TestRevisionsOutOfOrderEndTheWatch(t *testing.T) {
	for _, revisions := range [][]int64{{11}, {10, 12}, {10, 9}} {
		if err := newReceiver().receive(t.Context(), puts(1, revisions...)); !errors.Is(err, errSkipped) {
			t.Errorf("revisions %v: %v", revisions, err)
		}
	}
	other := puts(1, 10)
	other.Header.ClusterId = 2
	if r := newReceiver(); r.receive(t.Context(), other) == nil || r.buffer.take().Last != 9 {
		t.Error("a revision of another cluster was taken")
	}
}

// However fast a cluster writes, the watch waits while a full segment does.
func TestTheBufferIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		r := newReceiver()
		go func() {
			for revision := int64(10); r.receive(ctx, puts(segmentSize/4, revision)) == nil; {
				revision++
			}
		}()
		for first := int64(10); first < 30; first += 4 {
			synctest.Wait()
			if s := r.buffer.take(); s.First != first || s.Last != first+3 {
				t.Errorf("revisions %d to %d, want four from %d", s.First, s.Last, first)
			}
		}
	})
}
