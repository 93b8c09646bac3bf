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

// observation is what a watch does not say. It can be noted in the log once that has its revision.
type observation struct {
	began     time.Time // with its monotonic reading
	revision  int64     // has everything that was written before began
	compacted int64
	sizeInUse int64           // bytes of the member's db
	leases    map[int64]int64 // all leases, with the TTL of new ones; nil if they were not listed
	hash      *changelog.Hash // may be nil
}

const (
	// listPerLease keeps the list of leases to a thousand a second, which is 12 KB.
	listPerLease = time.Millisecond

	// A member applies no writes while it computes HashKV. Even a slow one spends at most a three-hundredth of its time on that.
	hashEvery = 5 * time.Minute
	hashShare = 300
)

// observe makes an observation for each request, until an error.
func (s *session) observe(ctx context.Context, requests <-chan struct{}, observed chan<- *observation) error {
	var listAfter time.Time
	var known map[int64]int64 // the last list
	compacted := s.compacted
	for {
		select {
		case <-requests:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if err := timer.Sleep(ctx, s.Interval-min(s.Interval/3, time.Second)); err != nil { // to be recent when the next segment is written
			return err
		}
		o := &observation{began: s.Now()}
		var err error
		if !o.began.Before(listAfter) {
			if o.leases, err = s.listLeases(ctx, known); err != nil {
				return err
			}
			known, listAfter = o.leases, o.began.Add(time.Duration(len(known))*listPerLease)
		}
		status, err := s.member.localStatus(ctx)
		if err != nil {
			return err
		}
		o.sizeInUse = status.DbSizeInUse
		// After the list: the revision includes the deletions of all leases that the list lacks.
		if o.revision, o.compacted, err = s.member.history(ctx, compacted); err != nil {
			return err
		}
		s.addHash(ctx, o)
		compacted = o.compacted
		observed <- o
	}
}

// listLeases returns all leases. It looks up the TTLs that known lacks.
func (s *session) listLeases(ctx context.Context, known map[int64]int64) (map[int64]int64, error) {
	ids, err := s.member.leases(ctx)
	if err != nil {
		return nil, err
	}
	leases := make(map[int64]int64, len(ids))
	var unknown []int64
	for _, id := range ids {
		if leases[id] = known[id]; known[id] == 0 {
			unknown = append(unknown, id)
		}
	}
	s.member.lookUp(ctx, unknown, leases)
	return leases, nil
}

// addHash asks for a HashKV if it is time. Changes are worth keeping without one, so that a failure is only logged.
func (s *session) addHash(ctx context.Context, o *observation) {
	begin := s.Now()
	// At the revision of a compaction, a member answers from its cache, for the history before that compaction.
	if begin.Before(s.hashAfter) || o.revision == s.hashed || o.revision == o.compacted {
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
	s.hashed, o.hash, o.compacted = o.revision, hash, max(o.compacted, hash.CompactRevision)
}
