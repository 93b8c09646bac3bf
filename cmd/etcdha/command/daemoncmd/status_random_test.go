package daemoncmd

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// randomScene gives each member at most one fault, so that two warnings about one member have the same cause.
func randomScene(t *testing.T, seed uint64) *scene {
	r := rand.New(rand.NewPCG(seed, 0))
	faults := []string{"", "", "", "", "stopped", "paused", "cut", "unreachable", "behind=5000", "never-started"}

	members, size := "", 2+r.IntN(5)
	for i := 2; i <= size; i++ {
		members += fmt.Sprintf("\ncp%d %s", i, faults[r.IntN(len(faults))])
	}
	if r.IntN(4) == 0 {
		members += " learner"
	}

	first := "cp1 leader"
	if _, err := membershiptest.Parse(first + members); err != nil { // too few members follow it
		first = "cp1"
	}
	members = first + members
	t.Log(members)

	s := newScene(t, members)
	if r.IntN(2) == 0 {
		s.seeOldLists()
		s.killReplace(r.IntN(size-1), size-1)
	}
	if r.IntN(4) == 0 {
		s.loseStore()
	}
	return s
}

func TestRandomVerdicts(t *testing.T) {
	for seed := range uint64(500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := randomScene(t, seed)
			v := status.Judge(s.Cluster, statustest.Now)

			if len(v.Reasons) > 0 && v.Level != v.Reasons[0].Level {
				t.Errorf("the grouping has changed the level: %+v", v)
			}
			for _, m := range s.Members {
				expectOneWarning(t, v.Causes, m)
			}
			for i, a := range v.Causes {
				for _, b := range v.Causes[:i] {
					if undoes(a.Hint.Text, b.Hint.Text) || undoes(b.Hint.Text, a.Hint.Text) {
						t.Errorf("these undo each other:\n%s\n\n%s", a.Hint, b.Hint)
					}
				}
			}
		})
	}
}

// expectOneWarning checks that no two warnings report the state of a member, and that a silent voter is not hidden.
func expectOneWarning(t *testing.T, causes []status.Cause, m status.Member) {
	t.Helper()
	label := m.Name
	if label == "" {
		label = m.ID
	}

	var about []string
	for _, c := range causes {
		text := c.Text + "\n" + strings.Join(c.Details, "\n")
		if regexp.MustCompile(`(?m)(^|member |voter |and )` + label + ` (is|does|was) `).MatchString(text) {
			about = append(about, text)
		}
	}

	isSilentVoter := !m.Learner && !m.Answers()
	if len(about) > 1 {
		t.Errorf("%s has %d warnings, want at most one: %q", label, len(about), about)
	}
	if isSilentVoter && len(about) == 0 {
		t.Errorf("%s is a voter that does not answer, but has no warning", label)
	}
}

var (
	bringsIn = regexp.MustCompile(`(?:member (?:add|promote|replace \S+)|if the host of) (\w+)`)
	takesOut = regexp.MustCompile(`member (?:remove|replace) (\w+)`)
)

// undoes reports whether one hint takes out a member that another hint adds or starts, or shrinks a cluster that the other one grows.
// The lines within one hint, such as "continue" and "give up", are alternatives.
func undoes(hint, other string) bool {
	for _, out := range takesOut.FindAllStringSubmatch(hint, -1) {
		if slices.ContainsFunc(bringsIn.FindAllStringSubmatch(other, -1), func(in []string) bool { return in[1] == out[1] }) {
			return true
		}
	}
	return strings.Contains(hint, "member remove") && strings.Contains(other, "member add")
}
