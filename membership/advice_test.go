package membership_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// These tests type the lines that etcdha advises, in every state of up to five voters and a learner.

var conditions = []string{"", "stopped", "lagging", "never-started", "corrupt"}

// everyState describes each cluster with up to five voters and a learner, with and without a NOSPACE alarm. The order of the voters
// after the first does not matter. The first voter leads if it can.
func everyState() (all []string) {
	var grow func(voters []string, from int)
	grow = func(voters []string, from int) {
		all = append(all, describeState(voters, ""))
		for _, learner := range conditions {
			all = append(all, describeState(voters, "learner "+learner))
		}

		for i := from; i < len(conditions) && len(voters) < 5; i++ {
			grow(append(slices.Clone(voters), conditions[i]), i)
		}
	}

	for _, first := range []string{"", "nospace", "corrupt"} {
		grow([]string{first}, 0)
	}
	return all
}

func describeState(voters []string, learner string) string {
	var lines []string
	for i, condition := range voters {
		lines = append(lines, fmt.Sprintf("m%d %s", i+1, condition))
	}
	if learner != "" {
		lines = append(lines, "l1 "+learner)
	}

	state := strings.Join(lines, "\n")
	withLeader := strings.Replace(state, "m1", "m1 leader", 1)
	if _, err := membershiptest.Parse(withLeader); err == nil {
		return withLeader
	}
	return state
}

func TestAdvisedLinesAreAcceptedAndLeadToHealth(t *testing.T) { followAdvice(t, 47) }

// Each line that member status or a refusal advises is run on a simulated cluster, in every state of up to five voters and a learner.
func TestAdviceInEveryState_long(t *testing.T) { followAdvice(t, 1) }

// followAdvice tests one of every stride states.
func followAdvice(t *testing.T, stride int) {
	t.Parallel()
	for i, state := range everyState() {
		if i%stride != 0 {
			continue
		}

		t.Run(strings.ReplaceAll(state, "\n", ","), func(t *testing.T) {
			followFindings(t, state)
			followRefusals(t, state)
		})
	}
}

func TestUpdateOfAMovedMemberIsAdvisedFirstOnlyIfAccepted(t *testing.T) {
	t.Parallel()
	update := membership.Update("m1", []string{"https://192.0.2.11:2380"})
	stride := rounds.Of(1, 47)

	for i, state := range everyState() {
		if i%stride != 0 {
			continue
		}

		r := newReader(t, strings.Replace(state, "m1", "m1 moved client=https://192.0.2.11:2379", 1))
		for _, f := range membership.Findings(r.observe()) {
			if f.Code != finding.MemberMoved {
				continue
			}
			isFirst := strings.HasPrefix(f.Remedy.Text, "etcdha member update")
			expect.Equal(t, state+"\nthe line comes first", isFirst, r.plan(update) == nil)
		}
	}
}

func followFindings(t *testing.T, state string) {
	newReader(t, state).followStatusToHealth()

	for _, f := range membership.Findings(newReader(t, state).observe()) {
		expectCommandsListed(t, f.Remedy)
		for choice := range strings.SplitSeq(f.Remedy.Text, "\nor ") {
			r := newReader(t, state)
			r.typeLines(choice)
			r.followStatusToHealth()
		}
	}
}

func followRefusals(t *testing.T, state string) {
	goals := everyGoal(newReader(t, state).observe())

	for _, name := range slices.Sorted(maps.Keys(goals)) {
		refusal := newReader(t, state).plan(goals[name])
		if refusal == nil {
			continue
		}

		expectCommandsListed(t, fail.Hint(refusal))
		for _, hostsAreLost := range []bool{false, true} {
			r := newReader(t, state)
			r.story = []string{name, refusal.Error(), fail.Hint(refusal).Text}
			r.followHint(fail.Hint(refusal).Text, goals[name], hostsAreLost)
		}
	}
}

// expectCommandsListed checks that the prose of a hint hides no call of etcdha.
func expectCommandsListed(t *testing.T, hint advice.Hint) {
	t.Helper()
	for _, part := range hint.Parts() {
		if !part.IsCommand && callOfEtcdha.MatchString(part.Text) {
			t.Errorf("the hint does not list the command in %q", part.Text)
		}
	}
}

var callOfEtcdha = regexp.MustCompile(`etcdha (alarm|audit|compact|host|member|recover|snapshot)\b`)

// everyGoal returns the changes that a user may ask for, by their description.
func everyGoal(o *membership.Observation) map[string]membership.Goal {
	elsewhere := []string{url(90)}
	goals := map[string]membership.Goal{"add": membership.Add("new", elsewhere, true)}

	if !o.HasQuorum { // all goals get the same refusal
		return goals
	}

	for _, m := range o.Listed() {
		who := m.Label()
		goals["remove "+who] = membership.Remove(who)
		goals["replace "+who] = membership.Replace(who, "new", elsewhere)
		goals["rebuild "+who] = membership.Replace(who, who, nil)
		goals["add again "+who] = membership.Add(who, m.PeerURLs, true)
		goals["add elsewhere "+who] = membership.Add(who, elsewhere, true)
		goals["update "+who] = membership.Update(who, elsewhere)
		goals["promote "+who] = membership.Promote(who)
		goals["move-leader "+who] = membership.MoveLeader(who)
	}
	return goals
}

// A reader does what the advice says, on a cluster in memory.
type reader struct {
	t     *testing.T
	c     *membershiptest.Cluster
	added int      // number of new hosts
	story []string // for the message of a failure
}

func newReader(t *testing.T, state string) *reader {
	return &reader{t: t, c: membershiptest.New(t, state)}
}

func (r *reader) observe() *membership.Observation { return lookFrom(r.t, r.c) }

func (r *reader) fatalf(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("%s\n%s\nthe cluster is %s", strings.Join(r.story, "\n"), fmt.Sprintf(format, args...), r.c)
}

// executor starts the etcd of each new member, as --ssh does.
func (r *reader) executor() *membership.Executor {
	e := &membership.Executor{Client: r.c, Endpoints: r.c.Endpoints(), Who: "test", Now: r.c.Now, Sleep: r.c.Sleep, Wait: time.Minute}
	e.OnStep = func(_ context.Context, event membership.Event) error {
		if event.Step == membership.EventStart {
			r.c.Start(event.Member.ID)
		}
		return nil
	}
	return e
}

var errAccepted = errors.New("the plan is accepted")

// plan returns the refusal of a goal, or nil. It changes nothing.
func (r *reader) plan(goal membership.Goal) error {
	e := r.executor()
	e.Approve = func([]membership.Planned) error { return errAccepted }

	_, err := e.Run(r.t.Context(), goal)
	if errors.Is(err, errAccepted) {
		return nil
	}
	return err
}

// followHint follows the hint of a refused goal. After a hint that says what to do first, the goal has to be accepted.
func (r *reader) followHint(hint string, goal membership.Goal, hostsAreLost bool) {
	if !r.observe().HasQuorum {
		r.expectNoChange(hint)
		return
	}

	pieces, isPreparation := strings.CutPrefix(hint, "first: ")
	for piece := range strings.SplitSeq(pieces, "; then ") {
		member := bringBack.FindStringSubmatch(piece)
		if member != nil && (!hostsAreLost || !adviceLine.MatchString(piece)) {
			r.revive(member[1])
			continue
		}
		r.typeLines(piece)
	}

	if isPreparation {
		r.expectAccepted(goal, hint)
	}
	r.followStatusToHealth()
}

var (
	bringBack  = regexp.MustCompile(`^(?:start|let) (m\d|l1|[0-9a-f]{8,})`)
	adviceLine = regexp.MustCompile(`stop (\S+), then|etcdha member (add|remove|replace|promote|update|move-leader) ([^;\n]+)`)
	peerURL    = regexp.MustCompile(`--peer-urls=(https\S+)`)
)

// expectAccepted plans a goal again. An alarm may still prevent it, if the hint has said so or the data could not be compared before.
func (r *reader) expectAccepted(goal membership.Goal, hint string) {
	err := r.plan(goal)
	_, isHazard := errors.AsType[*membership.Hazard](err)
	isAlarm := isHazard || strings.Contains(hint, "alarm") || strings.Contains(hint, "compare")

	if err != nil && !isAlarm {
		r.fatalf("the goal is still refused: %v\n%s", err, fail.Hint(err))
	}
}

func (r *reader) expectNoChange(hint string) {
	if adviceLine.MatchString(hint) {
		r.fatalf("a change is advised without quorum")
	}
}

// revive starts a member, and lets it catch up.
func (r *reader) revive(member string) {
	r.story = append(r.story, "$ start "+member)
	r.c.Start(member)
	r.c.EndLag(member)
	expect.NoError(r.t, r.c.Sleep(r.t.Context(), r.c.CatchUp+time.Second))
}

func (r *reader) reviveAll() {
	for _, m := range r.observe().Listed() {
		r.revive(m.ID.String())
	}
}

// typeLines runs the commands of a text in order. Each has to succeed.
func (r *reader) typeLines(text string) {
	for _, line := range adviceLine.FindAllStringSubmatch(text, -1) {
		r.story = append(r.story, "$ "+line[0])
		if line[1] != "" {
			r.c.Stop(line[1])
			continue
		}

		args := strings.Fields(line[3])
		if strings.Contains(text, "when the learner has caught up") && line[2] == "promote" {
			r.revive(args[0])
		}

		goal := r.goalOf(line[2], args)
		if line[2] == "update" { // the change is complete only after a restart, which is not simulated
			expect.NoError(r.t, r.plan(goal))
		} else if _, err := r.executor().Run(r.t.Context(), goal); err != nil {
			r.fatalf("%v\nhint: %s", err, fail.Hint(err))
		}
	}
}

// goalOf returns the goal of a command line, with its placeholders filled in.
func (r *reader) goalOf(verb string, args []string) membership.Goal {
	r.added++
	newName, urls := fmt.Sprint("n", r.added), []string{url(20 + r.added)}

	var typedURLs []string
	if typed := peerURL.FindStringSubmatch(strings.Join(args, " ")); typed != nil {
		typedURLs = typed[1:]
	}

	member := strings.Replace(args[0], "NAME", "m1", 1)
	switch verb {
	case "add":
		return membership.Add(newName, urls, true)
	case "remove":
		return membership.Remove(member)
	case "promote":
		return membership.Promote(member)
	case "update":
		return membership.Update(member, typedURLs)
	case "move-leader":
		return membership.MoveLeader(member)
	}

	if args[1] == member {
		return membership.Replace(member, member, typedURLs)
	}
	return membership.Replace(member, newName, urls)
}

// followed has the clusters whose status a test has already followed. Many refusals lead to the same cluster.
var followed sync.Map

// followStatusToHealth follows the first advised change again and again, until all members are healthy voters.
func (r *reader) followStatusToHealth() {
	if _, isDone := followed.LoadOrStore(fmt.Sprint(r.t.Name(), r.c, r.c.Alarmed()), true); isDone {
		return
	}

	for range 12 {
		o := r.observe()
		count := o.State().Count()
		if count.Able == len(o.Listed()) && len(o.Alarms) == 0 {
			return
		}

		found := membership.Findings(o)
		i := slices.IndexFunc(found, func(f membership.Finding) bool { return adviceLine.MatchString(f.Remedy.Text) })
		switch {
		case r.disarm(o):
		case i >= 0:
			r.story = append(r.story, found[i].Text)
			choice, _, _ := strings.Cut(found[i].Remedy.Text, "\nor ")
			r.typeLines(choice)
		case strings.Contains(r.c.String(), "lagging"):
			r.c.Heal()
		case o.Alarmed(membership.Corrupt) && !slices.ContainsFunc(o.Listed(), isStopped):
			return // no majority has the same data, so the advice is to compare with a backup
		case o.HasQuorum && !o.Alarmed(membership.Corrupt):
			r.fatalf("nothing is advised: %v", found)
		default: // the stopped members are needed for quorum, or to tell which data is correct
			r.reviveAll()
		}
	}
	r.fatalf("the advice leads in a circle")
}

func isStopped(m *membership.Member) bool { return m.Status == nil }

// disarm ends an alarm if that is due, and reports whether it did.
func (r *reader) disarm(o *membership.Observation) bool {
	for _, a := range o.Alarms {
		isDue := a.Type == membership.NoSpace || o.Outlived(a)
		if isDue && o.HasQuorum {
			expect.NoError(r.t, r.c.Disarm(r.t.Context(), o.Member(o.Leader).Endpoint, a))
			return true
		}
	}
	return false
}
