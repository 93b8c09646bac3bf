package capture

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// segmentSize is the size of the buffered records, in bytes, at which a segment is written before the interval ends.
// The buffer fills again during the write. When it is full, the watch waits.
const segmentSize = 4 << 20

// buffer holds the complete revisions that were received but not yet written.
type buffer struct {
	full  chan struct{} // signaled when the segment reaches segmentSize or backlogEnd
	taken chan struct{} // signaled when take empties the buffer

	// backlogEnd is the last revision that etcd wrote before the watch began. A segment ends there, so that the revisions
	// that arrive in time do not share a segment that is marked as [changelog.Header.Late].
	backlogEnd int64

	mu      sync.Mutex
	segment *changelog.Segment
	last    int // offset of the last revision's events in segment.Records
}

func newBuffer(from start) *buffer {
	return &buffer{full: make(chan struct{}, 1), taken: make(chan struct{}, 1), segment: emptyAfter(from.after, from.check)}
}

// emptyAfter returns an empty segment that follows the given revision. check is that revision's checksum.
func emptyAfter(revision int64, check string) *changelog.Segment {
	return &changelog.Segment{
		Header: changelog.Header{First: revision + 1, Last: revision, Check: check},
		Notes:  changelog.Notes{TTL: map[int64]int64{}},
	}
}

// add appends the next revision, and waits while the buffer is full.
func (b *buffer) add(ctx context.Context, received time.Time, events []byte, leases []int64) error {
	b.mu.Lock()
	s := b.segment
	s.Last++
	if s.Last == s.First {
		s.Since = received
	}

	// Times never decrease within a segment. A backward jump of the clock is visible only between segments.
	if received.Before(s.Until) {
		received = s.Until
	}

	s.Until = received
	s.Records = changelog.AppendRevision(s.Records, received, events)
	b.last = len(s.Records) - len(events)
	for _, id := range leases {
		s.TTL[id] = 0
	}

	full := len(s.Records) >= segmentSize || s.Last == b.backlogEnd
	if full {
		drain(b.taken)
		signal(b.full)
	}
	b.mu.Unlock()

	if !full {
		return nil
	}
	select {
	case <-b.taken:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// take empties the buffer and returns its content as a segment, which may have no revisions.
func (b *buffer) take() *changelog.Segment {
	b.mu.Lock()
	defer b.mu.Unlock()

	s := b.segment
	if s.Last >= s.First {
		s.Check = changelog.Check(s.Records[b.last:])
	}

	b.segment = emptyAfter(s.Last, s.Check)
	b.segment.Records = make([]byte, 0, min(len(s.Records), segmentSize)*9/8)

	drain(b.full)
	signal(b.taken)
	return s
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func drain(c chan struct{}) {
	select {
	case <-c:
	default:
	}
}

// watch adds every revision after s.start to the buffer, until an error occurs.
//
// It uses the gRPC stream directly, because clientv3's watcher buffers without a limit. When the stream is not read,
// the member stops sending, and later catches up from its db.
//
// It does not request fragmented responses, whose cost for the member is quadratic in the number of events
// (sendFragments in server/etcdserver/api/v3rpc/watch.go of etcd).
func (s *session) watch(ctx context.Context) error {
	r := &receiver{session: s, revision: s.start.after + 1}
	if s.start.check != "" {
		r.revision = s.start.after
	}

	client := pb.NewWatchClient(s.member.client.ActiveConnection())
	stream, err := client.Watch(clientv3.WithRequireLeader(ctx), grpc.MaxCallRecvMsgSize(maxReply))
	if err == nil {
		all := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: r.revision}
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: all}})
	}

	for err == nil {
		var response *pb.WatchResponse
		if response, err = stream.Recv(); err == nil {
			if err := r.receive(ctx, response); err != nil {
				return err
			}
		}
	}

	if status.Code(err) == codes.ResourceExhausted {
		return fmt.Errorf("%w, starting at revision %d", errTooLarge, r.revision)
	}
	return etcdclient.Explain(s.member.endpoint, err)
}

// errTooLarge means that a response of the watch exceeds maxReply.
var errTooLarge = fmt.Errorf("the member sent a watch response larger than %d MiB", maxReply>>20)

// receiver groups the events of a watch by revision. A revision is never split across responses.
type receiver struct {
	*session
	revision int64 // expected revision of the next event
	events   []byte
	leases   []int64
}

func (r *receiver) receive(ctx context.Context, response *pb.WatchResponse) error {
	switch {
	case response.CompactRevision > 0:
		return fmt.Errorf("member %s compacted revision %d before etcdha could save that revision to the change log",
			r.member.name, r.revision)
	case response.Canceled:
		return fmt.Errorf("%s has canceled the watch: %s", r.member.name, response.CancelReason)
	}
	if err := r.member.checkCluster(response.Header); err != nil {
		return err
	}

	received := r.Now().UTC()
	for _, e := range response.Events {
		if e.GetKv().GetModRevision() != r.revision {
			if err := r.finishRevision(ctx, received); err != nil {
				return err
			}
		}
		if err := r.add(e); err != nil {
			return err
		}
	}

	return r.finishRevision(ctx, received)
}

func (r *receiver) add(e *mvccpb.Event) (err error) {
	if revision := e.GetKv().GetModRevision(); revision != r.revision {
		return fmt.Errorf("%w: %s sent revision %d instead of %d", errSkipped, r.member.name, revision, r.revision)
	}
	if lease := e.Kv.Lease; lease != 0 {
		r.leases = append(r.leases, lease)
	}
	r.events, err = changelog.AppendEvent(r.events, e)
	return err
}

// errSkipped means that a watch skipped a revision or sent revisions out of order.
var errSkipped = errors.New("the watch did not deliver consecutive revisions")

// finishRevision moves the collected events, if any, to the buffer as one revision. If the change log already holds this
// revision, finishRevision does not buffer the events. It only checks that their checksum equals the checksum in the log.
func (r *receiver) finishRevision(ctx context.Context, received time.Time) (err error) {
	switch {
	case len(r.events) == 0:
		return nil
	case r.revision > r.start.after:
		err = r.buffer.add(ctx, received, r.events, r.leases)
	case changelog.Check(r.events) != r.start.check:
		err = revertedError(fmt.Sprintf("revision %d in the cluster differs from the same revision in the change log", r.revision))
	}

	if cap(r.events) > segmentSize {
		r.events = nil
	}
	r.revision++
	r.events = r.events[:0]
	r.leases = r.leases[:0]
	return err
}
