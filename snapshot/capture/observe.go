package capture

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// observation holds polled cluster state that a watch does not deliver. It is written to the log once the watch has
// reached the observation's revision.
type observation struct {
	began     time.Time // start of the observation; keeps its monotonic clock reading
	revision  int64     // includes all writes made before the observation started
	compacted int64
	sizeInUse int64           // used size of the member's db, in bytes
	leases    map[int64]int64 // TTLs of all leases, by id; nil if the leases were not listed
	hash      *changelog.Hash // may be nil
}

const (
	// listPerLease scales the delay between two requests for the list of leases: the delay is this duration times the number of
	// leases. This limits the traffic to 1,000 leases (12 KB) per second.
	listPerLease = time.Millisecond

	// hashEvery is the minimum time between two HashKV requests. A member applies no writes while it computes the hash.
	hashEvery = 5 * time.Minute

	// hashShare spaces out HashKV requests, so that even a slow member spends at most 1/hashShare of its time on them.
	hashShare = 300
)

// observe polls the member once for each request, and sends the result to observed. It runs until an error occurs.
func (s *session) observe(ctx context.Context, requests <-chan struct{}, observed chan<- *observation) error {
	var listAfter time.Time
	var known map[int64]int64 // the leases of the previous listing
	compacted := s.compacted

	for {
		select {
		case <-requests:
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		// Wait for most of the interval, so that the observation is fresh when the next segment is written.
		if err := timer.Sleep(ctx, s.Interval-min(s.Interval/3, time.Second)); err != nil {
			return err
		}

		o := &observation{began: s.Now()}
		var err error
		if !o.began.Before(listAfter) {
			o.leases, err = s.listLeases(ctx, known)
			if err != nil {
				return err
			}
			listAfter = o.began.Add(time.Duration(len(known)) * listPerLease)
			known = o.leases
		}

		status, err := s.member.localStatus(ctx)
		if err != nil {
			return err
		}
		o.sizeInUse = status.DbSizeInUse

		// Read the cluster's revision only after listing the leases. This order guarantees that, if a lease is missing from
		// the list because it has ended, the lease's keys are already deleted at o.revision.
		o.revision, o.compacted, err = s.member.history(ctx, compacted)
		if err != nil {
			return err
		}
		s.addHash(ctx, o)

		compacted = o.compacted
		observed <- o
	}
}

// listLeases returns the TTLs of all leases, by id. It asks the member only for TTLs that are not in the known map.
func (s *session) listLeases(ctx context.Context, known map[int64]int64) (map[int64]int64, error) {
	ids, err := s.member.leases(ctx)
	if err != nil {
		return nil, err
	}

	leases := make(map[int64]int64, len(ids))
	var unknown []int64
	for _, id := range ids {
		leases[id] = known[id]
		if known[id] == 0 {
			unknown = append(unknown, id)
		}
	}

	s.member.fetchTTLs(ctx, unknown, leases)
	return leases, nil
}

// addHash adds the member's HashKV to o, if a hash is due. A failure is only logged, because the changes are worth
// storing even without a hash.
func (s *session) addHash(ctx context.Context, o *observation) {
	begin := s.Now()

	// Never request HashKV for a revision that equals the compact revision. The member would answer from its cache, with a
	// hash of the history as it was before that compaction.
	if begin.Before(s.hashAfter) || o.revision == s.hashedRevision || o.revision == o.compacted {
		return
	}

	records := s.base.Load().TotalKeys + o.revision - o.compacted
	if _, isShort := etcdclient.HashPause(o.sizeInUse, records); !isShort {
		return
	}

	hash, err := s.member.hashKV(ctx, o.revision)
	if errors.Is(err, rpctypes.ErrCompacted) || ctx.Err() != nil {
		return
	}

	end := s.Now()
	s.hashAfter = end.Add(max(hashEvery, hashShare*end.Sub(begin)))
	if err != nil {
		s.Log.Warn("the member did not return a hash of its data (HashKV). Changes are still being saved, "+
			"but a restore cannot be checked against a hash at this revision", "member", s.member.name, "error", err)
		return
	}

	s.hashedRevision = o.revision
	o.hash = hash
	o.compacted = max(o.compacted, hash.CompactRevision)
}
