package objects

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Timeline relates the revisions of a db to the time. etcd stores no times, but the leases of Kubernetes do: every kubelet,
// kube-controller-manager and kube-scheduler writes the present time, every few seconds. The times of holders whose clock
// differs from that of most others are not used.
type Timeline struct {
	points []point // in order of revision and of time
}

// point says that a revision was written at a time, or up to a second later.
type point struct {
	revision int64
	time     time.Time
	lease    int // number of the lease that has the time
}

// maxPoints limits the memory for a long history. Beyond it, every second point is dropped.
const maxPoints = 1 << 16

// ReadTimeline reads the history of a db, which is its end. It uses the leases below any prefix, also those of several clusters. A
// db without leases of Kubernetes has no times: that is an error. decrypt returns the plain value of a key, for leases that are
// encrypted at rest. It may be nil.
func ReadTimeline(ctx context.Context, db *dbfile.File, decrypt func(key, value []byte) ([]byte, error)) (*Timeline, error) {
	content, err := db.Content(ctx)
	if err != nil {
		return nil, err
	}
	var points []point
	var unread error // of the first lease that cannot be decrypted
	numbers := make(map[string]int)
	err = db.ForEachRecord(ctx, content.CompactRevision, func(r dbfile.Record) error {
		if r.Tombstone || !bytes.Contains(r.Key, []byte("/leases/")) {
			return nil
		}
		value := r.Value
		if decrypt != nil {
			plain, err := decrypt(r.Key, r.Value)
			unread, value = cmp.Or(unread, err), plain // after an error, it is nil, which is not a lease
		}
		if at, ok := renewTime(value); ok {
			number, known := numbers[string(r.Key)]
			if !known {
				number = len(numbers)
				numbers[string(r.Key)] = number
			}
			points = append(points, point{r.Main, at, number})
		}
		if len(points) == maxPoints {
			points = everySecond(points)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(points) == 0 && unread != nil {
		return nil, fmt.Errorf("cannot read timestamps from Kubernetes Leases: %w", unread)
	}
	if len(points) == 0 {
		return nil, fail.WithHint(fail.Usagef("the snapshot has no Kubernetes Leases, which etcdha needs to convert a time to a "+
			"revision"), "specify a revision instead of a time")
	}
	return &Timeline{longestInOrder(trusted(points))}, nil
}

// trusted leaves out the leases whose times mostly contradict the others. longestInOrder alone would keep an old time at the
// start of the history, and a future one at its end.
func trusted(points []point) []point {
	const skew = time.Minute
	order, votes := &Timeline{longestInOrder(points)}, make(map[int]int)
	for _, p := range points {
		from, to := order.Time(p.revision)
		if !from.IsZero() && p.time.Before(from.Add(-skew)) || !to.IsZero() && p.time.After(to.Add(skew)) {
			votes[p.lease]--
		} else {
			votes[p.lease]++
		}
	}
	kept := slices.DeleteFunc(slices.Clone(points), func(p point) bool { return votes[p.lease] <= 0 })
	if len(kept) == 0 {
		return points
	}
	return kept
}

// Revision returns the newest revision that is known to have been written by a time. Later revisions may have been written
// before that time, too, but only within the seconds up to the next lease. ok is false if the history begins later.
func (t *Timeline) Revision(at time.Time) (revision int64, ok bool) {
	i := sort.Search(len(t.points), func(i int) bool { return t.points[i].time.After(at) })
	if i == 0 {
		return 0, false
	}
	return t.points[i-1].revision, true
}

// Time returns between which times a revision was written. A time is zero if the history has no lease on that side.
func (t *Timeline) Time(revision int64) (from, to time.Time) {
	i := sort.Search(len(t.points), func(i int) bool { return t.points[i].revision >= revision })
	if i < len(t.points) {
		to = t.points[i].time
		if t.points[i].revision == revision {
			return to, to
		}
	}
	if i > 0 {
		from = t.points[i-1].time
	}
	return from, to
}

// renewTime returns when a lease was renewed. ok is false if the value is not that of a lease, or encrypted.
func renewTime(value []byte) (at time.Time, ok bool) {
	var lease coordinationv1.Lease
	if kubeobject.Decode(value, &lease) != nil || lease.Spec.RenewTime == nil {
		return at, false
	}
	return lease.Spec.RenewTime.Time, true
}

func everySecond(points []point) []point {
	kept := points[:0]
	for i := 0; i < len(points); i += 2 {
		kept = append(kept, points[i])
	}
	return kept
}

// longestInOrder returns the most points whose times do not go back. A clock that is wrong disagrees with the others, and
// its points are left out.
func longestInOrder(points []point) []point {
	var ends []int                     // ends[n]: the last point of the best n+1 points so far
	before := make([]int, len(points)) // the point before each in its sequence
	for i, p := range points {
		n := sort.Search(len(ends), func(n int) bool { return points[ends[n]].time.After(p.time) })
		before[i] = -1
		if n > 0 {
			before[i] = ends[n-1]
		}
		if n == len(ends) {
			ends = append(ends, i)
		} else {
			ends[n] = i
		}
	}
	var kept []point
	for i := ends[len(ends)-1]; i >= 0; i = before[i] {
		kept = append(kept, points[i])
	}
	slices.Reverse(kept)
	return kept
}
