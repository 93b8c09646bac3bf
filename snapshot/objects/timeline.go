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

// Timeline maps between the revisions of a db and wall-clock time.
//
// etcd stores no times, but Kubernetes Leases do: every kubelet, kube-controller-manager and kube-scheduler writes the
// current time every few seconds. A Lease is ignored if its holder's clock disagrees with most other clocks.
type Timeline struct {
	points []point // sorted by both revision and time
}

// point pairs a revision with the renewal time in the Kubernetes Lease that the revision wrote. etcd may have written the
// revision up to a second after that time.
type point struct {
	revision int64
	time     time.Time
	lease    int // identifies the Lease that provided the time
}

// maxPoints limits the memory used for a long history. When the limit is reached, every other point is dropped.
const maxPoints = 1 << 16

// ReadTimeline builds the timeline for the uncompacted history of a db. It uses the Kubernetes Leases under every key
// prefix, even if they belong to several clusters. It returns an error if the db has no Leases.
//
// decrypt returns the plaintext of a Lease that is encrypted at rest. It may be nil.
func ReadTimeline(ctx context.Context, db *dbfile.File, decrypt func(key, value []byte) ([]byte, error)) (*Timeline, error) {
	content, err := db.Content(ctx)
	if err != nil {
		return nil, err
	}

	var points []point
	var decryptErr error // first error from decrypting a Lease
	numbers := make(map[string]int)
	err = db.ForEachRecord(ctx, content.CompactRevision, func(r dbfile.Record) error {
		if r.Tombstone || !bytes.Contains(r.Key, []byte("/leases/")) {
			return nil
		}

		value := r.Value
		if decrypt != nil {
			plain, err := decrypt(r.Key, r.Value)
			decryptErr = cmp.Or(decryptErr, err)
			value = plain // nil after an error, so renewTime skips it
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
			points = keepEveryOther(points)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	if len(points) == 0 && decryptErr != nil {
		return nil, fmt.Errorf("cannot read timestamps from Kubernetes Leases: %w", decryptErr)
	}
	if len(points) == 0 {
		return nil, fail.WithHint(fail.Usagef(
			"the snapshot has no Kubernetes Leases, which etcdha needs to convert a time to a revision"), "specify a revision instead of a time")
	}

	return &Timeline{longestInOrder(dropSkewedLeases(points))}, nil
}

// dropSkewedLeases removes all points of each Kubernetes Lease whose renewal times mostly contradict the times of the other
// Leases.
//
// This complements longestInOrder, which removes only points that are out of order. A wrong time can still be in order: it
// can be too early at the start of the history, or too late at the end of the history.
func dropSkewedLeases(points []point) []point {
	const skew = time.Minute

	order := &Timeline{longestInOrder(points)}
	votes := make(map[int]int)
	for _, p := range points {
		from, to := order.Time(p.revision)
		tooEarly := !from.IsZero() && p.time.Before(from.Add(-skew))
		tooLate := !to.IsZero() && p.time.After(to.Add(skew))
		if tooEarly || tooLate {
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

// Revision returns the newest revision that is known to have been written by the given time. The result can be a few
// seconds old, because times are known only for Lease renewals. ok is false if the history starts after the given time.
func (t *Timeline) Revision(at time.Time) (revision int64, ok bool) {
	i := sort.Search(len(t.points), func(i int) bool { return t.points[i].time.After(at) })
	if i == 0 {
		return 0, false
	}
	return t.points[i-1].revision, true
}

// Time returns the earliest and the latest time at which a revision may have been written. The bounds come from the
// nearest Lease renewals before and after the revision. A bound is zero if there is no such renewal.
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

// renewTime returns the time at which a Lease was renewed. ok is false if the value is encrypted or is not a Lease.
func renewTime(value []byte) (at time.Time, ok bool) {
	var lease coordinationv1.Lease
	if kubeobject.Decode(value, &lease) != nil || lease.Spec.RenewTime == nil {
		return at, false
	}
	return lease.Spec.RenewTime.Time, true
}

func keepEveryOther(points []point) []point {
	kept := points[:0]
	for i := 0; i < len(points); i += 2 {
		kept = append(kept, points[i])
	}
	return kept
}

// longestInOrder returns the longest subsequence of points whose times never decrease. This drops the points from a
// wrong clock, because they disagree with the other points.
func longestInOrder(points []point) []point {
	// Among the ordered subsequences of length n+1 found so far, take the one with the earliest final time. ends[n] is the
	// index of its last point.
	var ends []int
	before := make([]int, len(points)) // index of each point's predecessor in its subsequence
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
