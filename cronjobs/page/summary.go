package page

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/status"
)

// summary holds the most important facts about a cluster.
type summary struct {
	Name      string
	Link      string
	Verdict   status.Verdict
	Latest    moment // newest restorable point in time; zero if there is none or it is unknown
	None      string // shown if Latest is zero
	WhyNone   string
	Proven    moment // time of the last verification or rehearsal; zero if never or unknown
	Never     string // shown if Proven is zero
	How       rung   // the kind of check that ran at the time Proven
	Of        moment // when the checked backup was taken
	Lose      string // members that can be lost, such as "1 of 3"
	Counted   bool   // Lose holds numbers, not a phrase such as "not known"
	Encrypted bool   // the newest backup is encrypted
}

// Headline returns one short sentence about the cluster's worst problem, or about its state if it has no problems.
func (s summary) Headline() string {
	if len(s.Verdict.Causes) > 0 {
		return s.Verdict.MainCause().Brief
	}
	return s.Verdict.Headline
}

// More returns the number of causes besides the headline.
func (s summary) More() int { return len(s.Verdict.Causes) - 1 }

func summarize(c *status.Cluster, now time.Time) summary {
	s := summary{
		Name: c.Name, Link: "/cluster/" + url.PathEscape(c.Name), Verdict: status.Judge(*c, now),
	}
	s.Lose, s.Counted = failureTolerance(c, now)

	if job := c.Foreign(); job != nil {
		s.None = "by another tool"
		s.Never = "no"
		if job.Last != nil && job.Last.Passed && c.ForeignStore.Err == "" {
			s.WhyNone = job.Last.Summary
			s.Never = status.Relative(job.Last.Finished, now)
		}
		return s
	}

	if keeper := s.Verdict.Keeper; keeper != "" {
		s.None = "see " + keeper
		s.WhyNone = "the newest backups are in a directory on " + keeper
		s.Never = "see " + keeper
		return s
	}

	latest := c.Latest(status.Listed)
	readable := withReadableStores(c, now)
	restorable := readable.Latest(status.Listed)
	switch {
	case restorable != nil:
		s.Latest = moment{readable.Restorable(now), now}
		s.Encrypted = restorable.Encrypted
	case latest != nil:
		s.None = "not known"
		s.WhyNone = "no readable store has a backup; the last known backup is from " + status.Date(latest.Started) + " UTC"
	case len(readable.Stores) == 0:
		s.None = "not known"
		s.WhyNone = "no store has been read yet"
	case len(readable.Stores) < len(c.Stores):
		s.None = "not known"
		s.WhyNone = "some stores are unreadable, and the others have no backup"
	default:
		s.None = "nothing"
		s.WhyNone = "no undamaged backup"
	}

	s.Never = "never"
	if len(readable.Stores) < len(c.Stores) {
		s.Never = "not known"
	}
	if c.KeyErr != "" {
		s.Never = "not with this key"
	} else if b := readable.Latest(status.Verified); b != nil {
		s.Proven = moment{b.Proven(), now}
		s.How = rungs[b.Rung]
		s.Of = moment{b.Started, now}
	} else if restorable != nil {
		s.Proven = moment{restorable.Proven(), now}
		s.How = rungs[status.Listed]
		s.Of = moment{restorable.Started, now}
	}
	return s
}

// withReadableStores returns a copy of the cluster that has only the stores whose last read has worked.
func withReadableStores(c *status.Cluster, now time.Time) *status.Cluster {
	readable := *c
	readable.Stores = slices.DeleteFunc(slices.Clone(c.Stores), func(s status.Store) bool { return !s.CanRestore(now) })
	return &readable
}

// rung is the label that the page shows for a backup's level of verification ([status.Rung]). An emergency backup has the
// label "emergency" instead.
type rung string

var rungs = map[status.Rung]rung{
	status.Failed:    "damaged",
	status.Listed:    "verified",
	status.Sampled:   "sampled",
	status.Verified:  "verified again",
	status.Rehearsed: "rehearsed",
}

// Symbol returns the name of the icon for this level of verification.
func (r rung) Symbol() string { return strings.ReplaceAll(string(r), " ", "-") }

// failureTolerance describes how many voters the cluster can lose. The second result reports whether the description holds numbers.
func failureTolerance(c *status.Cluster, now time.Time) (words string, counted bool) {
	switch {
	case c.Offline, !c.InSight(now), c.Err != "", c.Quorum && c.Margin < 0:
		return "not known", false
	case !c.Quorum:
		return "none: quorum is lost", false
	}
	return fmt.Sprintf("%d of %d", c.Margin, len(voters(c))), true
}

func voters(c *status.Cluster) []status.Member {
	return slices.DeleteFunc(byName(c.Members), func(m status.Member) bool { return m.Learner })
}

func byName(members []status.Member) []status.Member {
	return slices.SortedStableFunc(slices.Values(members), func(a, b status.Member) int { return strings.Compare(a.Name, b.Name) })
}
