package membership

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Members diverge if they apply one raft log to different data. That happens after a restore that keeps the old cluster and
// member ids, if the hosts restore different snapshots, or if only some of them are restored. etcd does not detect it.

// A divergence describes members whose revisions show that their data differs.
type divergence struct {
	text string

	// majority holds the IDs of the voters whose revisions agree. It is empty unless they are more than half of all voters.
	majority []quorum.ID

	// minority lists the members whose revisions differ from those of the majority.
	minority []quorum.ID
}

// revisions holds the revision that each member reported at the start of an observation.
type revisions map[*answer]int64

func (l *observer) revisions() revisions {
	all := make(revisions)
	for _, a := range l.answers {
		if a.status != nil {
			all[a] = a.status.Revision
		}
	}
	return all
}

// highest returns the first of the answers that has reported the highest revision.
func (earlier revisions) highest(answers []*answer) *answer {
	return slices.MaxFunc(answers, func(a, b *answer) int { return cmp.Compare(earlier[a], earlier[b]) })
}

// lacks reports whether member a has applied the whole raft log, but is still below the revision that b reported earlier.
func (earlier revisions) lacks(a, b *answer) bool {
	return a.caughtUp && a.status != nil && a.status.Revision < earlier[b]
}

func (earlier revisions) differ(a, b *answer) bool { return earlier.lacks(a, b) || earlier.lacks(b, a) }

// findDivergence looks for members that have applied the whole raft log, but are below the highest revision in earlier. It
// returns nil if there are none.
func (l *observer) findDivergence(ctx context.Context, list *List, earlier revisions) *divergence {
	highest := earlier.highest(l.answers)

	var lacking []string
	for _, a := range l.answers {
		if earlier.lacks(a, highest) {
			// Read the status again to confirm the gap. When etcd builds a status, it reads its revision first and its
			// raft index later. If it applies entries in between, the revision looks too low for the index.
			l.refresh(ctx, a)
		}
		if earlier.lacks(a, highest) {
			lacking = append(lacking, fmt.Sprintf("%s has revision %d", a.endpoint, a.status.Revision))
		}
	}
	if len(lacking) == 0 {
		return nil
	}

	d := &divergence{text: fmt.Sprintf("members have different data: %s had reached revision %d, but %s",
		highest.endpoint, earlier[highest], strings.Join(lacking, ", "))}

	majority := l.agreeingMajority(list, earlier)
	for _, a := range l.answers {
		switch {
		case slices.Contains(majority, a):
			d.majority = append(d.majority, a.id)
		case slices.ContainsFunc(majority, func(b *answer) bool { return earlier.differ(a, b) }):
			d.minority = append(d.minority, a.id)
		}
	}
	return d
}

// agreeingMajority returns a majority of the voters whose revisions all agree, or nil.
func (l *observer) agreeingMajority(list *List, earlier revisions) []*answer {
	voters := slices.DeleteFunc(slices.Clone(list.Members), func(m Listed) bool { return m.Learner })

	var current []*answer
	for _, m := range voters {
		if a := l.answerOf(m.ID); a != nil && a.caughtUp && a.status != nil {
			current = append(current, a)
		}
	}

	for i := range current {
		var group []*answer
		for _, a := range current[i:] {
			if !slices.ContainsFunc(group, func(b *answer) bool { return earlier.differ(a, b) }) {
				group = append(group, a)
			}
		}
		if len(group) >= quorum.Majority(len(voters)) {
			return group
		}
	}
	return nil
}

// divergedFinding returns the finding for o.diverged, which must not be nil.
//
// The majority decides which data stays, because it has every acknowledged write. The highest revision proves nothing: a
// restore can raise it. The exception is a majority that was never written to, because it has nothing to lose.
func (o *Observation) divergedFinding() Finding {
	f := Finding{Severity: Critical, Code: finding.HistoriesDiffer, Text: o.diverged.text}
	majority := o.filter(func(m *Member) bool { return slices.Contains(o.diverged.majority, m.ID) })
	minority := o.filter(func(m *Member) bool { return slices.Contains(o.diverged.minority, m.ID) })

	if !slices.ContainsFunc(majority, hasWrites) || len(minority) == 0 {
		f.Remedy = advice.Lines(
			advice.Prose("no majority of the voters has the same data, or that majority is empty"),
			advice.Prose("1. back up each member that has data, into a file of its own:"),
			saveCommands(o.filter(hasWrites)),
			advice.Hintf("2. choose the file with the right data, and restore it on all members: %s", o.commands.RestorePage()),
		)
		return f
	}

	f.Remedy = advice.Lines(
		advice.Hintf("a majority agrees (%s), so keep its data, and restore nothing", labels(majority, ", ")),
		advice.Prose("(if they have started on empty disks, follow docs/disasters.md#two-clusters instead)"),
		advice.Prose("back up each member that differs, into a file of its own:"),
		saveCommands(minority),
	)
	for _, m := range minority {
		f.Remedy = advice.Lines(f.Remedy, o.rebuildRemedy(m))
	}
	f.Remedy = advice.Lines(f.Remedy, advice.Hintf("finally: %s", compareAgain))
	return f
}

// hasWrites reports whether a member answers, and its db was ever written to. An empty db has revision 1.
func hasWrites(m *Member) bool { return m.Status != nil && m.Status.Revision > 1 }

// saveCommands returns one line for each member, with the command that saves its data.
func saveCommands(members []*Member) (lines advice.Hint) {
	for _, m := range members {
		lines = advice.Lines(lines, advice.EmergencySave(m.Endpoint).Hint())
	}
	return lines
}
