package finding

import (
	"cmp"
	"slices"
	"strings"
)

// Weight is the severity of a fact.
type Weight int

// Weights, the lightest first.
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
	Remedy   string
}

// Subjects splits lists of names that are separated by commas.
func Subjects(lists ...string) []string {
	return strings.FieldsFunc(strings.Join(lists, ","), func(r rune) bool { return r == ',' })
}

// A Cause is one warning for people. It has the weight of its worst fact.
type Cause struct {
	Fact
	Details []string // texts to show between the text and the remedy

	Root   int   // index of the fact that explains the others
	Covers []int // indexes of all its facts in ascending order, including Root
}

// AtLimit says that the cluster cannot lose another voter.
const AtLimit = "One more failure will stop the cluster"

// Group assigns each fact to exactly one cause.
//
// The worst cause comes first. Among causes of one weight, unfinished work comes first, and the others keep the order of their facts.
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
		return cmp.Or(cmp.Compare(b.Weight, a.Weight), cmp.Compare(a.turn(), b.turn()))
	})

	nameObstacles(causes)
	return causes
}

// nameObstacles adds to an unfinished change or restart the members that are down for another reason.
// The command that continues the work may be refused until they are back.
func nameObstacles(causes []Cause) {
	for i := range causes {
		work := &causes[i]
		needsMembers := work.Code == ChangeUnfinished || work.Code == RestartUnfinished
		if !needsMembers || work.Weight == Notice {
			continue
		}

		for _, other := range causes[i+1:] {
			if other.Code == MemberDown {
				work.Details = append(work.Details, "bring back "+strings.Join(other.Subjects, ",")+" first, if you can: see below")
			}
		}
	}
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
	case effect.Code == QuorumAtLimit && c.Code != AlarmCorrupt: // that alarm has already stopped the cluster
		c.Text += ". " + AtLimit
	case effect.Code == QuorumLost && c.Code == QuorumNoLeader:
		c.Remedy += "\nif that lasts: " + effect.Remedy
	}

	if isShown {
		c.Details = append(c.Details, effect.Text)
	}
}

// turn orders the causes of one weight.
func (c *Cause) turn() int {
	if slices.Contains(unfinishedWork, c.Code) {
		return 0
	}
	return 1
}

// rootOf follows the explanations of a fact to their end. The rules have no cycle, which a test checks.
func rootOf(facts []Fact, i int) int {
	for {
		cause, _ := explain(facts, i)
		if cause < 0 {
			return i
		}
		i = cause
	}
}

// explain returns the index of the fact that directly explains fact i, or -1. isShown reports whether fact i remains as a detail.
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

// worstLike returns the index of the heaviest fact with the code and the remedy of a fact. Of several, it returns the first.
func worstLike(facts []Fact, like Fact) int {
	worst := -1
	for i, f := range facts {
		isLike := f.Code == like.Code && f.Remedy == like.Remedy
		if isLike && (worst < 0 || f.Weight > facts[worst].Weight) {
			worst = i
		}
	}
	return worst
}
