package page

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/status"
)

// captureRow is the table row for the change log of one store.
type captureRow struct {
	status.Coverage
	State     badge
	Loss      string // how much time a restore would lose; empty if unknown
	Read      moment // when Loss was measured; zero if Loss is current
	Since     moment // start of the period that allows a point-in-time restore, or zero
	Locked    moment // time of the newest change that an object lock is known to protect, or zero
	Holes     []captureHole
	Earlier   int // number of older holes that are not shown
	Followers []followerRow
}

// followerRow shows the state of the standby db at a second site.
type followerRow struct {
	status.Follower
	State badge
	When  moment
}

// staleReportAge applies to followers, the hosts that keep a standby db at a second site. The page shows a follower as
// silent if its last report has this age. The value allows for one missed report, and for the delay until the daemon
// reads the report from the store.
const staleReportAge = 15 * time.Minute

func newFollowerRow(f status.Follower, now time.Time) followerRow {
	row := followerRow{Follower: f, When: moment{f.Reported, now}, State: badge{"warning", "warning", "not up to date"}}
	switch {
	case now.Sub(f.Reported) > staleReportAge:
		row.State = badge{"warning", "warning", "silent"}
	case f.Problem == "":
		row.State = badge{"safe", "safe", "at most " + status.AgeRoundedUp(f.Reported.Sub(f.Complete).Abs()) + " behind"}
	}
	return row
}

type captureHole struct {
	Since  moment
	Length string
}

// maxShownHoles is the maximum number of change log holes that a row lists. The timeline shows all holes.
const maxShownHoles = 3

func captureRows(c *status.Cluster, now time.Time) []captureRow {
	var rows []captureRow
	for _, v := range c.Coverages(now) {
		row := captureRow{
			Coverage: v,
			State:    captureState(v),
			Since:    moment{v.Log.Since, now},
			Locked:   moment{v.Log.Locked, now},
			Earlier:  max(len(v.Log.Holes)-maxShownHoles, 0),
		}
		if !v.At.IsZero() && !v.Restorable.IsZero() {
			row.Loss = status.AgeRoundedUp(v.At.Sub(v.Restorable))
			if !v.At.Equal(now) {
				row.Read = moment{v.At, now}
			}
		}

		for _, h := range slices.Backward(v.Log.Holes[row.Earlier:]) {
			row.Holes = append(row.Holes, captureHole{moment{h.Since, now}, status.Age(h.Length())})
		}
		for _, f := range v.Log.Followers {
			row.Followers = append(row.Followers, newFollowerRow(f, now))
		}
		rows = append(rows, row)
	}
	return rows
}

func captureState(v status.Coverage) badge {
	switch {
	case v.Refused, v.Behind && v.Complete.IsZero():
		return badge{"warning", "warning", "stopped"}
	case v.Behind:
		return badge{"warning", "warning", status.Age(v.At.Sub(v.Complete)) + " behind"}
	case v.Err != "":
		return badge{"warning", "warning", "interrupted"}
	case v.At.IsZero():
		return badge{"dim", "unknown", "not known"}
	case v.Complete.IsZero():
		return badge{"dim", "unknown", "not begun yet"}
	}
	return badge{"safe", "safe", "up to date"}
}
