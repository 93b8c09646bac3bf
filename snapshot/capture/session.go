package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

const (
	// lookupTimeout is how long a segment waits for the TTLs of its leases. A cluster that dies does not answer.
	lookupTimeout = time.Second
	// putTimeout ends a session whose store hangs. A stop of the capture waits for the last segment that long at most.
	putTimeout = 30 * time.Second
	// maxDelay is how late the time of a revision may be without a warning, beyond the two intervals that its proof takes.
	maxDelay = 1500 * time.Millisecond
	// stallTimeout is how long a watch may send nothing although the cluster has newer revisions.
	stallTimeout = 30 * time.Second
)

// session captures through one connection.
type session struct {
	*capture
	member    *member
	start     start
	base      atomic.Pointer[snapshot.Backup] // the newest one of the lineage
	head      int64                           // of the cluster when the session began
	compacted int64                           // likewise
	ownership *snapshot.Ownership             // from which base comes; only maintain changes it
	buffer    *buffer
	written   atomic.Int64 // number of the last segment of this session

	// Only write uses the rest.
	end      changelog.Header // of the newest segment
	noted    changelog.Notes  // the compaction and all leases, as a reader of the log knows them
	named    map[int64]int64  // leases in the records since the current observation was requested
	pending  *observation     // waits for its revision
	received time.Time        // when the watch last sent anything
	current  time.Time        // when it was last known to have sent everything, or began
	working  bool
}

func (s *session) close() { s.member.close() }

// run returns the first failure, after it has written what was received.
func (s *session) run(ctx context.Context) error {
	s.buffer, s.named, s.received = newBuffer(s.start), map[int64]int64{}, s.Now()
	s.current = s.received
	requests, observed := make(chan struct{}, 1), make(chan *observation, 1)
	group, ctx := errgroup.WithContext(ctx)
	for _, part := range []func() error{
		func() error { return s.watch(ctx) },
		func() error { return s.observe(ctx, requests, observed) },
		func() error { return s.write(ctx, requests, observed) },
		func() error { return s.maintain(ctx) },
		func() error { return s.followAuth(ctx) },
	} {
		group.Go(func() (err error) {
			defer fail.Catch(&err)
			return part()
		})
	}
	err := group.Wait()
	if errors.Is(err, errTooLarge) {
		s.traffic.oversized = max(s.end.Last, s.start.after)
	}
	if errors.Is(err, errSkipped) || errors.Is(err, errTooLarge) { // this member would do it again
		s.abandoned = s.end.Number
		return &backupNeeded{reason: err.Error(), loss: true}
	}
	return err
}

// write writes a segment in each interval, and whenever the buffer is full.
func (s *session) write(ctx context.Context, requests chan struct{}, observed <-chan *observation) error {
	signal(requests)
	tick := time.NewTicker(s.Interval)
	defer tick.Stop()
	for {
		select {
		case s.pending = <-observed:
			continue
		case <-tick.C:
		case <-s.buffer.full:
		case <-ctx.Done():
		}
		last := ctx.Err() != nil
		segment := s.buffer.take()
		s.noteNamed(ctx, segment)
		o := s.pending
		if o != nil && o.revision <= segment.Last {
			s.note(segment, o)
			s.pending = nil
			signal(requests)
		} else {
			o = nil
		}
		if err := s.store(ctx, segment, o); err != nil || last {
			return cmp.Or(err, context.Cause(ctx))
		}
	}
}

// noteNamed adds the TTLs of the leases that the records of a segment name.
func (s *session) noteNamed(ctx context.Context, segment *changelog.Segment) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	s.member.lookUp(ctx, slices.Collect(maps.Keys(segment.TTL)), segment.TTL)
	for id, ttl := range segment.TTL {
		ttl = cmp.Or(ttl, s.noted.Leases[id])
		segment.TTL[id], s.named[id] = ttl, ttl
		if s.noted.Leases != nil {
			s.noted.Leases[id] = ttl
		}
	}
}

// note adds an observation to a segment that has its revision.
func (s *session) note(segment *changelog.Segment, o *observation) {
	if o.leases != nil {
		leases := make(map[int64]int64, len(o.leases))
		for id, ttl := range o.leases {
			leases[id] = cmp.Or(s.noted.Leases[id], ttl) // a client can use an id again, with another TTL
		}
		for id, ttl := range s.named { // they may have been granted after the list
			leases[id] = cmp.Or(ttl, leases[id])
		}
		if s.noted.Leases == nil || !maps.Equal(leases, s.noted.Leases) {
			segment.Leases, s.noted.Leases = leases, maps.Clone(leases)
		}
	}
	clear(s.named)
	if o.compacted > s.noted.CompactRevision {
		segment.CompactRevision, s.noted.CompactRevision = o.compacted, o.compacted
	}
	segment.HashKV, segment.Complete = o.hash, o.began.UTC()
	if segment.Last < segment.First {
		segment.Since = segment.Complete
	}
	if segment.Until.Before(o.began) {
		segment.Until = segment.Complete
	}
}

// store appends a segment to the log, unless it says nothing new. o is the observation in it, or nil.
func (s *session) store(ctx context.Context, segment *changelog.Segment, o *observation) error {
	changed := segment.Last >= segment.First
	if changed || s.pending == nil {
		s.received = s.Now()
	} else if s.Now().Sub(s.received) > s.Interval+stallTimeout {
		return fmt.Errorf("member %s is at revision %d, but etcdha has received no changes from it after revision %d: the watch is stuck",
			s.member.name, s.pending.revision, segment.Last)
	}
	if !changed && o == nil {
		return nil
	}
	hasNotes := segment.Leases != nil || segment.CompactRevision > 0 || segment.HashKV != nil
	if changed || hasNotes || o.began.Sub(s.end.CompleteAt()).Abs() >= changelog.Heartbeat {
		segment.Interval, segment.Complete = s.Interval, cmp.Or(segment.Complete, s.end.CompleteAt())
		segment.Late = changed && (segment.First <= s.head || segment.Until.Sub(s.current) > 2*s.Interval+maxDelay)
		if err := s.append(ctx, segment); err != nil {
			s.failed(err) // also if the session is ending for another reason
			return err
		}
	}
	if !s.working {
		s.working = true
		s.Log.Info("capturing", "member", s.member.name, "revision", s.start.after+1, "lineage", s.log.Lineage, "store", s.log.Store.String())
	}
	if s.status.Revision, s.status.Err = segment.Last, nil; o != nil {
		s.status.Complete, s.current, s.traffic.sizeInUse = o.began, o.began, o.sizeInUse
	}
	s.report()
	return nil
}

// append is not interrupted by the end of the session: its segment may be all that is left of a cluster's last second.
func (s *session) append(ctx context.Context, segment *changelog.Segment) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), putTimeout)
	defer cancel()
	if err := s.log.Append(ctx, s.end, segment, s.Seal, s.SignKey); err != nil {
		s.refused = segment.Stored.Size
		return fmt.Errorf("cannot store revisions %d to %d: %w", segment.First, segment.Last, err)
	}
	s.traffic.bytes += int64(len(segment.Records))
	s.traffic.revisions += segment.Last - segment.First + 1
	s.end = segment.Header
	s.written.Store(s.end.Number)
	return nil
}
