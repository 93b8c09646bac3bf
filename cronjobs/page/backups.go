package page

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// backups is the page section with the backup timeline, the plots, and the table of backups.
type backups struct {
	Legend []legendEntry
	Spans  []span
	Ticks  []tick
	Lanes  []lane

	// History is true if any lane shows a period that allows a point-in-time restore.
	History bool

	// Uncaptured is true if any lane shows a hole in the change log.
	Uncaptured bool

	Plots []plot
	Rows  []backupRow // the newest first
}

// legendEntry is an entry in the timeline's legend. It explains one symbol.
type legendEntry struct {
	Rung  rung
	Words string
}

var legend = []legendEntry{
	{rungs[status.Listed], "read back when it was stored"},
	{rungs[status.Sampled], "stored bytes re-read later"},
	{rungs[status.Verified], "fully re-verified later"},
	{rungs[status.Rehearsed], "restored in a rehearsal"},
	{rungs[status.Failed], "a check found damage"},
}

// emergencyEntry is shown only if there are emergency backups.
var emergencyEntry = legendEntry{"emergency", "taken from a member with no leader"}

// lane is one row of the timeline. It shows either one store, or the emergency backups of all stores.
type lane struct {
	Name       string
	URL        string
	Summary    string
	Err        string
	Hint       advice.Hint
	Marks      []mark
	Holes      []hole
	History    []bar
	Uncaptured []bar // holes in the change log
}

type mark struct {
	X     percent
	Rung  rung
	Title string
}

// hole is a period in which expected backups are missing.
type hole struct {
	X, Width percent
	Title    string
}

// bar is a bar in the timeline. It marks either a period that allows a point-in-time restore, or a hole in the change log.
type bar struct {
	X, Width percent
	Title    string
}

type backupRow struct {
	status.Backup
	Started moment
	Took    string
	Proof   string
	Stores  []string
	damaged []string // stores whose copy of the backup is damaged
}

func newBackups(c *status.Cluster, now time.Time, requested string) backups {
	all := rows(c, now)
	chosen, a := spans(all, now, requested)
	p := backups{Legend: legend, Spans: chosen, Ticks: a.ticks(), Rows: all, Plots: plots(all, a)}

	emergency := lane{Name: "Emergency", Summary: "taken from members with no leader"}
	for i := range c.Stores {
		s := &c.Stores[i]
		l := storeLane(s, c.Job(jobname.Snapshot), a)
		p.Lanes = append(p.Lanes, l)
		p.History = p.History || len(l.History) > 0
		p.Uncaptured = p.Uncaptured || len(l.Uncaptured) > 0

		for _, b := range s.Backups {
			if b.Emergency && a.has(b.Started) {
				emergency.Marks = append(emergency.Marks, mark{a.x(b.Started), "emergency", title(b) + ", in " + s.Name})
			}
		}
	}

	if len(emergency.Marks) > 0 {
		p.Lanes = append(p.Lanes, emergency)
		p.Legend = append(slices.Clone(legend), emergencyEntry)
	}
	return p
}

func storeLane(s *status.Store, snapshots *status.Job, a axis) lane {
	l := lane{Name: s.Name, URL: s.URL, Err: s.Err, Hint: s.Hint}

	var stored int64
	var restorable []time.Time
	n := 0
	for _, b := range s.Backups {
		stored += b.StoredSize
		if b.Emergency {
			continue
		}
		n++
		if b.Rung > status.Failed {
			restorable = append(restorable, b.Started)
		}
		if a.has(b.Started) {
			l.Marks = append(l.Marks, mark{a.x(b.Started), rungs[b.Rung], title(b)})
		}
	}

	switch {
	case s.Read.IsZero():
		l.Summary = "not read yet"
	case n == 0:
		l.Summary = "no backups"
	default:
		l.Summary = english.Plural(n, "backup", "") + ", " + size(stored)
	}
	if len(restorable) > 0 {
		l.Summary += ", the newest " + status.Relative(restorable[len(restorable)-1], a.to)
	}

	l.Holes = holes(restorable, snapshots, a)
	l.History = bars(s.History, a, "every moment")
	l.Uncaptured = bars(s.Log.Holes, a, "a hole in the change log")
	return l
}

// bars converts periods to bars in the timeline. It clips each period at the start of the axis, and omits empty periods.
func bars(periods []status.Period, a axis, what string) []bar {
	var shown []bar
	for _, p := range periods {
		from := p.Since
		if from.Before(a.from) {
			from = a.from
		}
		if !from.Before(p.Until) {
			continue
		}

		shown = append(shown, bar{
			X: a.x(from), Width: a.x(p.Until) - a.x(from),
			Title: fmt.Sprintf("%s from %s to %s UTC", what, status.Date(p.Since), status.Date(p.Until)),
		})
	}
	return shown
}

// holes finds the periods in which backups were missed. It looks for gaps between two backups that are much wider than
// the preceding gaps. The time since the newest backup also counts as a gap.
//
// This works despite pruning, which thins out only the older backups. A gap is therefore normally no wider than the gaps
// before it. Gaps that the schedule explains, such as nights or weekends, are omitted.
func holes(taken []time.Time, snapshots *status.Job, a axis) []hole {
	const (
		wide      = 2   // one missed backup doubles the gap
		threshold = 0.8 // a gap counts as a hole if it exceeds the usual interval by this fraction
		window    = 5   // number of preceding gaps whose median is the usual interval
	)

	var found []hole
	ends := append(slices.Clone(taken), a.to)
	for i := window; i < len(ends)-1; i++ {
		var before []time.Duration
		for k := i - window; k < i; k++ {
			before = append(before, ends[k+1].Sub(ends[k]))
		}
		slices.Sort(before)

		gap := ends[i+1].Sub(ends[i])
		isNormal := float64(gap) < (wide-1+threshold)*float64(before[window/2])
		isVisible := ends[i+1].After(a.from)
		if isNormal || !isVisible || isScheduledGap(snapshots, ends[i], ends[i+1]) {
			continue
		}

		from := ends[i]
		if from.Before(a.from) {
			from = a.from
		}
		words := fmt.Sprintf("no backup for %s, from %s UTC", status.Age(gap), status.Date(ends[i]))
		if i < len(taken)-1 {
			words += " to " + status.Date(ends[i+1])
		}
		found = append(found, hole{X: a.x(from), Width: a.x(ends[i+1]) - a.x(from), Title: words})
	}
	return found
}

// isScheduledGap reports whether the schedule explains the gap between two backups. That is the case if at most one run was
// scheduled in the gap.
func isScheduledGap(job *status.Job, from, to time.Time) bool {
	return job != nil && job.Slots != nil && job.Slots.Between(from, to, 2) < 2
}

// title returns the tooltip for a backup's mark in the timeline.
func title(b status.Backup) string {
	words := []string{status.Date(b.Started) + " UTC", string(rungs[b.Rung]), size(b.DBSize)}
	if b.Held {
		words = append(words, "held")
	}
	return strings.Join(words, ", ")
}

// rows returns the backups of all stores, with all copies of a backup in one row.
func rows(c *status.Cluster, now time.Time) []backupRow {
	var all []backupRow
	at := map[string]int{}
	for _, s := range c.Stores {
		for _, b := range s.Backups {
			i, ok := at[b.ID]
			if !ok {
				i = len(all)
				at[b.ID] = i
				all = append(all, backupRow{Backup: b, Started: moment{b.Started, now}, Took: formatDuration(b.Finished.Sub(b.Started))})
			}

			all[i].Stores = append(all[i].Stores, s.Name)
			all[i].Rung = max(all[i].Rung, b.Rung)
			if b.Rung == status.Failed {
				all[i].damaged = append(all[i].damaged, s.Name)
			}
		}
	}

	for i := range all {
		all[i].Proof = string(rungs[all[i].Rung])
		if len(all[i].damaged) > 0 {
			all[i].Proof = "damaged in " + strings.Join(all[i].damaged, ", ")
		}
	}

	slices.SortStableFunc(all, func(a, b backupRow) int {
		return cmp.Or(b.Started.t.Compare(a.Started.t), cmp.Compare(a.ID, b.ID))
	})
	return all
}
