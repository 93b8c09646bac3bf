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
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

const (
	// lookupTimeout limits how long a segment waits for the TTLs of its leases. A failing cluster may never answer.
	lookupTimeout = time.Second

	// slowUpload is how long the upload of a segment may take before the capture reports it. The upload goes on, because the
	// link may only be slow. The store itself ends an upload that makes no progress.
	slowUpload = 30 * time.Second

	// lastUpload limits how long a stopping capture waits for its last segments.
	lastUpload = 30 * time.Second

	// maxDelay is part of the threshold for [changelog.Header.Late]. A segment is marked as late if a revision may have
	// taken longer to arrive from etcd than maxDelay plus two segment intervals. The two intervals are added because it
	// takes that long to confirm that the watch is up to date.
	maxDelay = 1500 * time.Millisecond

	// stallTimeout is how long a watch may send nothing although the cluster has newer revisions.
	stallTimeout = 30 * time.Second
)

// session holds the state of a capture during one connection to a member.
type session struct {
	*capture
	member    *member
	start     start
	base      atomic.Pointer[snapshot.Backup] // newest backup of the lineage
	head      int64                           // the cluster's revision at the start of the session
	compacted int64                           // the compact revision at the start of the session

	// ownership describes which backups in the store belong to this cluster. The backup in s.base is chosen from them.
	// While the session runs, only the goroutine that runs session.maintain changes this field.
	ownership *snapshot.Ownership

	buffer  *buffer
	written atomic.Int64 // number of the last segment that this session wrote

	// While the session runs, only the write goroutine uses the fields below.
	end          changelog.Header // header of the newest segment
	noted        changelog.Notes  // compact revision and leases recorded in the log so far
	recentLeases map[int64]int64  // TTLs of the leases used since the last observation was requested
	pending      *observation     // an observation that is not yet in a segment, or nil
	receivedAt   time.Time        // when the watch last delivered changes
	caughtUpAt   time.Time        // when the watch started, or was last known to be up to date
	working      bool
}

func (s *session) close() { s.member.close() }

// run captures changes until the first failure. It stores the changes already received, and returns the error.
func (s *session) run(ctx context.Context) error {
	s.buffer = newBuffer(s.start)
	s.buffer.backlogEnd = s.head
	s.recentLeases = map[int64]int64{}
	s.receivedAt = s.Now()
	s.caughtUpAt = s.receivedAt

	// Uploads outlive the session, because a segment may be the only remaining copy of the cluster's last changes.
	uploading, cancel := timer.Lingering(ctx, lastUpload)
	defer cancel()

	requests := make(chan struct{}, 1)
	observed := make(chan *observation, 1)
	group, ctx := errgroup.WithContext(ctx)
	for _, part := range []func() error{
		func() error { return s.watch(ctx) },
		func() error { return s.observe(ctx, requests, observed) },
		func() error { return s.write(ctx, uploading, requests, observed) },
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

	// After these two errors, a new watch from the same revision on this member would fail in the same way. Request a new
	// backup instead, so that the capture can resume from the backup's revision.
	if errors.Is(err, errSkipped) || errors.Is(err, errTooLarge) {
		s.abandonedSegment = s.end.Number
		return &backupNeeded{reason: err.Error(), loss: true}
	}

	return err
}

// write stores a segment once per interval, and whenever the buffer is full. When ctx ends, it stores a last segment.
func (s *session) write(ctx, uploading context.Context, requests chan struct{}, observed <-chan *observation) error {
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
		s.addLeaseTTLs(ctx, segment)

		// s.pending holds polled cluster state, such as the leases, as of a certain revision. Add that state to the segment
		// only once the watch has delivered that revision.
		o := s.pending
		if o != nil && o.revision <= segment.Last {
			s.addObservation(segment, o)
			s.pending = nil
			signal(requests)
		} else {
			o = nil
		}

		if err := s.store(uploading, segment, o); err != nil || last {
			return cmp.Or(err, context.Cause(ctx))
		}
	}
}

// addLeaseTTLs fills in the TTLs of the leases that the segment's records use.
func (s *session) addLeaseTTLs(ctx context.Context, segment *changelog.Segment) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	s.member.fetchTTLs(ctx, slices.Collect(maps.Keys(segment.TTL)), segment.TTL)

	for id, ttl := range segment.TTL {
		ttl = cmp.Or(ttl, s.noted.Leases[id])
		segment.TTL[id] = ttl
		s.recentLeases[id] = ttl
		if s.noted.Leases != nil {
			s.noted.Leases[id] = ttl
		}
	}
}

// addObservation records o in the segment's notes and header. The segment must have reached o.revision.
func (s *session) addObservation(segment *changelog.Segment, o *observation) {
	if o.leases != nil {
		leases := make(map[int64]int64, len(o.leases))
		for id, ttl := range o.leases {
			// If the change log already has a TTL for this lease, prefer it to the polled TTL. The two can differ, because
			// a client can reuse a lease id with a different TTL.
			leases[id] = cmp.Or(s.noted.Leases[id], ttl)
		}

		// Add the leases that recently captured changes refer to. o.leases may lack them, because they may have been
		// granted after the member listed its leases.
		for id, ttl := range s.recentLeases {
			leases[id] = cmp.Or(ttl, leases[id])
		}

		if s.noted.Leases == nil || !maps.Equal(leases, s.noted.Leases) {
			segment.Leases = leases
			s.noted.Leases = maps.Clone(leases)
		}
	}
	clear(s.recentLeases)

	if o.compacted > s.noted.CompactRevision {
		segment.CompactRevision = o.compacted
		s.noted.CompactRevision = o.compacted
	}

	segment.HashKV = o.hash
	segment.Complete = o.began.UTC()
	if segment.Last < segment.First {
		segment.Since = segment.Complete
	}
	if segment.Until.Before(o.began) {
		segment.Until = segment.Complete
	}
}

// store appends a segment to the change log, and updates the capture's status. A segment without new information is written
// only if it is time for the periodic empty segment; see [changelog.Heartbeat]. o is the polled cluster state that was
// added to the segment, or nil.
func (s *session) store(ctx context.Context, segment *changelog.Segment, o *observation) error {
	changed := segment.Last >= segment.First
	if changed || s.pending == nil {
		s.receivedAt = s.Now()
	} else if s.Now().Sub(s.receivedAt) > s.Interval+stallTimeout {
		return fmt.Errorf("member %s is at revision %d, but etcdha has received no changes from it after revision %d: the watch is stuck",
			s.member.name, s.pending.revision, segment.Last)
	}

	if !changed && o == nil {
		return nil
	}

	hasNotes := segment.Leases != nil || segment.CompactRevision > 0 || segment.HashKV != nil
	if changed || hasNotes || o.began.Sub(s.end.CompleteAt()).Abs() >= changelog.Heartbeat {
		segment.Interval = s.Interval
		segment.Complete = cmp.Or(segment.Complete, s.end.CompleteAt())
		segment.Late = changed && (segment.First <= s.head || segment.Until.Sub(s.caughtUpAt) > 2*s.Interval+maxDelay)
		if err := s.append(ctx, segment); err != nil {
			// Report the error here, because the session may already be ending with a different error.
			s.reportFailure(err)
			return err
		}
	}

	if !s.working {
		s.working = true
		s.Log.Info("capturing", "member", s.member.name, "revision", s.start.after+1, "lineage", s.log.Lineage, "store", s.log.Store.String())
	}

	s.status.Revision = segment.Last
	s.status.Err = nil
	if o != nil {
		s.status.Complete = o.began
		s.caughtUpAt = o.began
		s.traffic.sizeInUse = o.sizeInUse
	}
	s.report()
	return nil
}

// append writes a segment to the log.
func (s *session) append(ctx context.Context, segment *changelog.Segment) error {
	slow := fmt.Errorf("the upload of revisions %d to %d has not finished after %s", segment.First, segment.Last, slowUpload)
	upload := timer.Start(func() (struct{}, error) { return struct{}{}, s.log.Append(ctx, s.end, segment, s.Seal, s.SignKey) })

	_, err := upload.Wait(context.WithoutCancel(ctx), 0, time.After(slowUpload))
	if errors.Is(err, timer.ErrAbandoned) {
		s.reportSlow(slow)
		_, err = upload.Wait(context.WithoutCancel(ctx), 0, nil)
	}
	if err != nil {
		s.rejectedBytes = segment.Stored.Size
		return fmt.Errorf("cannot store revisions %d to %d: %w", segment.First, segment.Last, err)
	}

	s.traffic.bytes += int64(len(segment.Records))
	s.traffic.revisions += segment.Last - segment.First + 1
	s.end = segment.Header
	s.written.Store(s.end.Number)
	return nil
}
