package cronjobs

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/status/jobname"
)

// judge checks everything that was done.
func (c *chaos) judge() {
	for _, cluster := range c.clusters {
		for _, job := range cluster.Jobs {
			if job.Name != jobname.Health {
				c.judgeRecords(cluster.Name, job)
			}
		}
		c.judgeActs(cluster)
	}
	c.judgeConcurrency()
}

// judgeRecords checks that each slot since the first record has a record, or is counted as missed in exactly one. If a
// record was written after its term, the next instance may not have known it. If that was the only record,
// the next instance has counted from the start of its own term.
func (c *chaos) judgeRecords(cluster string, job config.Job) {
	var records []keptRecord
	for _, r := range c.kept {
		if r.Cluster == cluster && r.Job == job.Name {
			records = append(records, r)
		}
	}
	slices.SortFunc(records, func(a, b keptRecord) int { return a.Slot.Compare(b.Slot) })

	for i, r := range records {
		// After a failed snapshot, the next instance takes one at once, in its own slot.
		afterFailureOfAnother := i > 0 && !records[i-1].Passed && records[i-1].Instance != r.Instance
		repeated := job.Name == jobname.Snapshot && afterFailureOfAnother
		if !repeated && !job.Schedule.Latest(r.Slot).Equal(r.Slot) {
			c.t.Errorf("%s of %s: %s is not a slot", job.Name, cluster, r.Slot)
		}
		if i == 0 {
			continue
		}
		want := job.Schedule.Between(records[i-1].Slot, r.Slot, 1000)
		for known := i - 1; r.Missed != want && c.hidden(records[known], r); known-- {
			if known == 0 {
				want = r.Missed
				break
			}
			want = job.Schedule.Between(records[known-1].Slot, r.Slot, 1000)
		}
		if r.Missed != want {
			c.t.Errorf("%s of %s: the record of %s by %s says %d missed since that of %s by %s, want %d", job.Name, cluster,
				r.Slot, r.Instance, r.Missed, records[i-1].Slot, records[i-1].Instance, want)
		}
	}

	for _, a := range c.acts {
		if a.cluster != cluster || a.run.Job != job.Name {
			continue
		}
		for _, r := range records {
			if !r.Slot.Before(a.run.Slot) && r.at.Before(a.from) && !c.isLate(r) {
				c.t.Errorf("%s of %s: slot %s was started by %s at %s, although there was a record of %s",
					job.Name, cluster, a.run.Slot, a.instance, a.from, r.Slot)
			}
		}
		if begin := a.run.Slot; a.from.Before(begin) {
			c.t.Errorf("%s of %s: slot %s was started too early, at %s", job.Name, cluster, begin, a.from)
		}
	}
}

// hidden reports whether the instance of a record may not have known an older record, because that run was late, or
// waited for a store and was written together with a late one.
func (c *chaos) hidden(old, r keptRecord) bool {
	return c.isLate(old) || old.Instance != r.Instance && old.at.After(r.Started)
}

func (c *chaos) isLate(r keptRecord) bool { return c.late[begun{r.Cluster, r.Job, r.Slot.UTC()}] }

// judgeActs checks that at most one instance acts for a cluster, apart from runs that are stopping, and
// that exclusive runs do not overlap.
func (c *chaos) judgeActs(cluster config.Cluster) {
	var of []*act
	who := make(map[begun]string)
	for _, a := range c.acts {
		if a.cluster == cluster.Name {
			of = append(of, a)
			who[begun{a.cluster, a.run.Job, a.from}] = a.instance
		}
	}
	c.judgeSteps(who)

	slices.SortFunc(of, func(a, b *act) int { return a.from.Compare(b.from) })
	alone := func(j jobname.Name) bool { return j == jobname.Snapshot || j == jobname.Defrag }
	for i, a := range of {
		for _, b := range of[i+1:] {
			if !b.from.Before(a.to) {
				continue
			}
			what := fmt.Sprintf("%s by %s from %s to %s and %s by %s from %s", a.run.Job, a.instance, a.from, a.to, b.run.Job, b.instance, b.from)
			switch {
			case a.instance != b.instance && c.outlasted(a, b.from):
			case a.instance != b.instance:
				c.t.Errorf("%s: two instances acted: %s", cluster.Name, what)
			case a.run.Job == b.run.Job || alone(a.run.Job) && alone(b.run.Job):
				c.t.Errorf("%s: exclusive runs overlap: %s", cluster.Name, what)
			}
		}
	}
}

// outlasted reports whether a run was already stopping at that time.
func (c *chaos) outlasted(a *act, at time.Time) bool {
	over, is := c.over[begun{a.cluster, a.run.Job, a.from}]
	return is && !at.Before(over.Add(termLeft))
}

// judgeSteps checks that irrevocable steps of two instances do not overlap.
func (c *chaos) judgeSteps(who map[begun]string) {
	for i, a := range c.steps {
		for _, b := range c.steps[i+1:] {
			one, other := who[a.begun], who[b.begun]
			if one == "" || other == "" {
				continue
			}
			overlap := a.asked.Before(b.made) && b.asked.Before(a.made)
			if one != other && overlap {
				c.t.Errorf("%s: %s makes a step of %s at %s, and %s one of %s at %s", a.cluster, one, a.job, a.asked, other, b.job, b.asked)
			}
		}
	}
}

// judgeConcurrency checks the limit of concurrent runs: four, or less after a reload.
func (c *chaos) judgeConcurrency() {
	type edge struct {
		at   time.Time
		by   int
		node string
	}

	var edges []edge
	for _, a := range c.acts {
		if a.run.Job != jobname.Health {
			edges = append(edges, edge{a.from, 1, a.instance}, edge{a.to, -1, a.instance})
		}
	}
	slices.SortStableFunc(edges, func(a, b edge) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.by, b.by)) })

	inside := make(map[string]int)
	for _, e := range edges {
		if inside[e.node] += e.by; inside[e.node] > 4 {
			c.t.Errorf("%s runs %d at %s", e.node, inside[e.node], e.at)
		}
	}
}
