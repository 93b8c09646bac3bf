package page

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
)

// cluster is the page of one cluster.
type cluster struct {
	*status.Cluster
	Summary      summary
	Holding      []string // stores that can restore the newest point in time
	Observed     moment
	Voters       []member
	Zones        []zone
	Notices      []status.Finding
	Backups      backups
	CaptureRows  []captureRow
	Rehearsal    *rehearsal
	Audit        *audit // nil if no audit result is known
	JobRows      []jobRow
	Certificates []certificate
	Troubles     []trouble

	fleet *status.Fleet
}

// Select returns a hint whose commands select this cluster.
func (c *cluster) Select(hint advice.Hint) advice.Hint { return c.fleet.Hint(c.Name, hint) }

// Command returns a command of a template as a hint that selects this cluster.
func (c *cluster) Command(command advice.Command) advice.Hint { return c.Select(command.Hint()) }

type zone struct {
	Name    string // empty if no member has a known zone
	Members []member
}

type member struct {
	status.Member

	// Used is the size of the data in the db file, and Held is the size of the whole file. Both are percentages of the quota.
	Used, Held percent

	Share  string
	Size   string
	Behind string // describes the member's lag behind the leader; empty if unknown
	Full   status.Level
	State  string
	Level  status.Level // selects the shape and the colour of State
}

type rehearsal struct {
	Backup *status.Backup
	Taken  moment
	Done   moment // when the rehearsal ran; zero if unknown
	Passed bool
	Total  string
	Stages []stage
}

type stage struct {
	status.Stage
	Took  string
	Share percent // duration relative to the longest stage
}

type jobRow struct {
	status.Job
	Lasting              bool // the job records only changes of its result, so Last may not be the last run
	Due                  bool // the job is waiting for its turn
	Next, Running, Ended moment
	Since                moment // when the job began to pass or to fail
	Took                 string
}

type certificate struct {
	Name    string
	Level   status.Level
	Expires moment
}

type trouble struct {
	status.Trouble
	Time, First moment
}

func clusterPage(f *status.Fleet, c *status.Cluster, span string) *content {
	v := newContent(f, *c)
	now := f.Now
	p := &cluster{
		Cluster: c, Summary: summarize(c, now), Observed: moment{c.Observed, now}, fleet: f,
		Zones: zones(c), Rehearsal: lastRehearsal(c, now), Audit: lastAudit(c, now),
	}

	for _, m := range voters(c) {
		p.Voters = append(p.Voters, newMember(m, c.Quorum))
	}

	p.Backups = newBackups(c, now, span)
	p.CaptureRows = captureRows(c, now)
	p.Holding = storesWithNewest(withReadableStores(c, now), now)

	for _, f := range c.Findings {
		if c.Notice(f) {
			p.Notices = append(p.Notices, f)
		}
	}

	for _, j := range c.Jobs {
		row := jobRow{
			Job:     j,
			Lasting: j.Name.Traits().Watch,
			Due:     !j.Next.IsZero() && !j.Next.After(now),
			Next:    moment{j.Next, now},
			Running: moment{j.Running, now},
		}
		if j.Last != nil {
			row.Ended = moment{j.Last.Finished, now}
			row.Since = moment{cmp.Or(j.ResultSince, j.Last.Finished), now}
			row.Took = formatDuration(j.Last.Finished.Sub(j.Last.Started))
		}
		p.JobRows = append(p.JobRows, row)
	}

	for _, cert := range c.Certificates {
		p.Certificates = append(p.Certificates, certificate{cert.Name, cert.Level(now), moment{cert.Expires, now}})
	}
	for _, t := range c.Troubles {
		p.Troubles = append(p.Troubles, trouble{t, moment{t.Time, now}, moment{t.First, now}})
	}

	v.Cluster = p
	v.Level = p.Summary.Verdict.Level
	v.Title = c.Name + ": " + v.Level.String()
	return v
}

// storesWithNewest returns the stores that can restore the newest point in time. These are the stores with an up-to-date change
// log, or otherwise the stores with the newest backup.
func storesWithNewest(c *status.Cluster, now time.Time) (stores []string) {
	b := c.Latest(status.Listed)
	newest := c.Restorable(now)
	if b == nil {
		return nil
	}

	if newest.After(b.Started) {
		for _, v := range c.Coverages(now) {
			isUpToDate := v.Restorable.After(b.Started) && !v.Behind && v.Err == ""
			if isUpToDate || v.Restorable.Equal(newest) {
				stores = append(stores, v.Store)
			}
		}
		return stores
	}

	for _, s := range c.Stores {
		if slices.ContainsFunc(s.Backups, func(o status.Backup) bool { return o.ID == b.ID && o.Rung > status.Failed }) {
			stores = append(stores, s.Name)
		}
	}
	return stores
}

// zones returns the members by zone. Members without a zone come last.
func zones(c *status.Cluster) []zone {
	by := map[string][]member{}
	for _, m := range byName(c.Members) {
		s := newMember(m, c.Quorum)
		if c.Quorum && m.Healthy {
			s.Behind = describeLag(m)
		}
		by[m.Zone] = append(by[m.Zone], s)
	}

	names := slices.SortedFunc(maps.Keys(by), func(a, b string) int {
		if (a == "") != (b == "") {
			return cmp.Compare(b, a)
		}
		return cmp.Compare(a, b)
	})

	var all []zone
	for _, name := range names {
		z := zone{Name: name, Members: by[name]}
		if name == "" && len(names) > 1 {
			z.Name = "not known"
		}
		all = append(all, z)
	}
	return all
}

func describeLag(m status.Member) string {
	switch {
	case m.Leader:
		return "leads"
	case m.Lag == 0:
		return "level with the leader"
	case m.Lag == 1:
		return "1 entry behind the leader"
	}
	return humanize.Comma(int64(m.Lag)) + " entries behind the leader"
}

// state returns the label and the level for a member. It distinguishes a member that does not answer from an unhealthy
// member that still runs, because a recovery can use the data of a running member.
func state(m status.Member, hasQuorum bool) (string, status.Level) {
	switch {
	case m.Healthy:
		return "healthy", status.Safe
	case !m.Answers():
		return "no answer", status.Danger
	case !hasQuorum:
		return "running, no quorum", status.Warning
	}
	return "running, not healthy", status.Warning
}

func newMember(m status.Member, hasQuorum bool) member {
	s := member{Member: m, Full: m.Fullness()}
	s.State, s.Level = state(m, hasQuorum)
	switch {
	case m.DBSize == 0:
		s.Size = "size not known"
	case m.Quota == 0:
		s.Size = size(m.DBSize) + ", quota not known"
	default:
		share := 100 * float64(m.DBSize) / float64(m.Quota)
		s.Held = percent(min(share, 100))
		s.Used = percent(min(100*float64(m.DBInUse)/float64(m.Quota), share, 100))
		s.Share = fmt.Sprintf("%.0f %%", share)
		s.Size = size(m.DBSize) + " of " + size(m.Quota)
	}
	return s
}

// lastRehearsal returns the most recent rehearsal, or nil. If the time of a rehearsal is unknown, the time of its backup is used.
func lastRehearsal(c *status.Cluster, now time.Time) *rehearsal {
	var last *status.Backup
	when := func(b *status.Backup) time.Time {
		if b.RehearsalTime.IsZero() {
			return b.Started
		}
		return b.RehearsalTime
	}

	for i := range c.Stores {
		for k := range c.Stores[i].Backups {
			if b := &c.Stores[i].Backups[k]; len(b.Rehearsal) > 0 && (last == nil || when(b).After(when(last))) {
				last = b
			}
		}
	}
	if last == nil {
		return nil
	}

	r := &rehearsal{Backup: last, Taken: moment{last.Started, now}, Done: moment{last.RehearsalTime, now}, Passed: true}
	var total, longest float64
	for _, s := range last.Rehearsal {
		total += s.Seconds
		longest = max(longest, s.Seconds)
	}

	for _, s := range last.Rehearsal {
		if s.LacksKeys {
			s.Verdict = "mismatch"
		}
		r.Passed = r.Passed && s.Verdict != "mismatch"
		r.Stages = append(r.Stages, stage{s, fmt.Sprintf("%.2f s", s.Seconds), percent(100 * s.Seconds / max(longest, 1e-9))})
	}
	r.Total = formatDuration(time.Duration(total * float64(time.Second)))
	return r
}
