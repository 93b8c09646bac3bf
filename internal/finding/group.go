package finding

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
)

// Weight is the severity of a fact.
type Weight int

// Weights, from the least to the most severe.
const (
	Notice Weight = iota
	Warning
	Danger
)

// A Fact is a finding, or another problem of a cluster. A fact without a code is never grouped.
type Fact struct {
	Code     string
	Subjects []string // the members or the stores concerned
	Weight   Weight
	Text     string
	Remedy   advice.Hint
}

// Subjects splits comma-separated lists of names into one slice.
func Subjects(lists ...string) []string {
	return strings.FieldsFunc(strings.Join(lists, ","), func(r rune) bool { return r == ',' })
}

// A Cause is a group of related facts that the user sees as one warning. Its weight is the highest weight of those facts.
type Cause struct {
	Fact
	Details []string // extra lines to show between Text and Remedy

	Root   int   // index of the fact that explains the others
	Covers []int // ascending indexes of all facts in the group, including Root
}

// AtLimit is the warning for a cluster that cannot lose another voter.
const AtLimit = "One more failure will stop the cluster"

// Group assigns each fact to exactly one cause.
//
// The most severe cause comes first. Among causes of equal weight, unfinished work comes first, and the remaining
// causes keep the order of their facts.
func Group(facts []Fact) []Cause {
	var causes []Cause
	for i, f := range facts {
		root := rootOf(facts, i)
		k := slices.IndexFunc(causes, func(c Cause) bool { return c.Root == root })
		if k < 0 {
			k = len(causes)
			causes = append(causes, newCause(facts[root], root))
		}

		causes[k].Covers = append(causes[k].Covers, i)
		if i != root {
			_, isShown := explain(facts, i)
			causes[k].addEffect(f, isShown)
		}
	}

	slices.SortStableFunc(causes, func(a, b Cause) int {
		return cmp.Or(cmp.Compare(b.Weight, a.Weight), cmp.Compare(a.sortRank(), b.sortRank()))
	})

	nameObstacles(causes)
	return causes
}

// nameObstacles extends each warning about an unfinished membership change or restart. It adds a note for every member
// that is down according to another warning. The note matters because etcdha may refuse to finish the change or restart
// while those members are down.
func nameObstacles(causes []Cause) {
	for i := range causes {
		work := &causes[i]
		needsMembers := work.Code == ChangeUnfinished || work.Code == RestartUnfinished
		if !needsMembers || work.Weight == Notice {
			continue
		}

		for _, other := range causes[i+1:] {
			if other.Code == MemberDown {
				work.Details = append(work.Details, work.obstacleNote(strings.Join(other.Subjects, ",")))
			}
		}
	}
}

// obstacleNote returns a note about a member that is down. The note is shown under c, a warning about unfinished work.
func (c *Cause) obstacleNote(member string) string {
	// If the record of a restart names no stopped member, the note can only say that the restart may be the cause.
	if c.Code == RestartUnfinished && len(c.Subjects) == 0 {
		return "the restart may have stopped " + member + "; in that case, continuing brings it back"
	}
	return "bring back " + member + " first, if you can"
}

func newCause(f Fact, index int) Cause {
	c := Cause{Fact: f, Root: index}
	if f.Code == MemberDown {
		c.Text = "etcd member " + strings.Join(f.Subjects, ",") + " is down"
		c.Details = []string{f.Text}
	}
	return c
}

func (c *Cause) addEffect(effect Fact, isShown bool) {
	c.Weight = max(c.Weight, effect.Weight)

	switch {
	case effect.Code == QuorumAtLimit && c.Code != AlarmCorrupt:
		// Warn that one more failure will stop the cluster, unless a CORRUPT alarm has already stopped it.
		c.Text += ". " + AtLimit
	case effect.Code == QuorumLost && c.Code == QuorumNoLeader:
		c.Remedy = advice.Hintf("%s\nif that lasts: %s", c.Remedy, effect.Remedy)
	}

	if isShown {
		c.Details = append(c.Details, effect.Text)
	}
}

// sortRank returns the sort key for causes of equal weight. Unfinished work sorts first.
func (c *Cause) sortRank() int {
	if slices.Contains(unfinishedWork, c.Code) {
		return 0
	}
	return 1
}

// rootOf returns the index of a fact's root cause, by following the chain of direct causes. The loop ends because the
// rules have no cycle, which a test checks.
func rootOf(facts []Fact, i int) int {
	for {
		cause, _ := explain(facts, i)
		if cause < 0 {
			return i
		}
		i = cause
	}
}

// explain returns the index of the fact that directly causes facts[i], or -1. The second result reports whether facts[i]
// is still shown as a detail of its cause.
func explain(facts []Fact, i int) (cause int, isShown bool) {
	effect := facts[i]
	for _, r := range rules {
		cause = slices.IndexFunc(facts, func(f Fact) bool { return r.links(f, effect) })
		if cause >= 0 {
			return cause, slices.Contains(r.shows, effect.Code)
		}
	}

	if !slices.Contains(sharedByMembers, effect.Code) {
		return -1, false
	}
	if worst := worstLike(facts, effect); worst != i {
		return worst, true
	}
	return -1, false
}

// worstLike returns the index of the most severe fact that has the same code and remedy as the given fact. In a tie, the
// first fact wins.
func worstLike(facts []Fact, like Fact) int {
	worst := -1
	for i, f := range facts {
		isLike := f.Code == like.Code && f.Remedy.Text == like.Remedy.Text
		if isLike && (worst < 0 || f.Weight > facts[worst].Weight) {
			worst = i
		}
	}
	return worst
}
