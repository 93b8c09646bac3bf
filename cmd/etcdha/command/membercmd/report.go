package membercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/rollout"
)

// stepReporter prints the progress of a change to stderr, and the etcdctl-compatible output to stdout. It implements
// [membership.Reporter].
type stepReporter struct {
	*memberChange
	plan          []membership.Planned // the remaining steps of the last printed plan
	seen          *membership.Observation
	leader        quorum.ID // the leader before the current step
	lastRemoval   membership.Step
	added         quorum.ID          // the new member
	last          membership.Step    // the last completed step
	taken         []membership.Step  // all completed steps
	started       map[quorum.ID]bool // new members whose start instructions were printed
	written       map[string]string  // content of the --out file, by member name
	image         string             // the other members' etcd image, or "" if unknown
	waitReason    string             // the last printed reason for waiting
	waitPrintedAt time.Time          // when waitReason was printed
	shownTasks    map[string]bool    // instructions that were already shown to the user

	left         []advice.Hint // tasks that remain for the user after an --ssh run
	backupErr    error         // why the backup after the change failed
	hasShownPlan bool
	promoted     bool // the cluster has a new voter
}

func newStepReporter(ch *memberChange) *stepReporter {
	return &stepReporter{
		memberChange: ch,
		started:      make(map[quorum.ID]bool),
		written:      make(map[string]string),
		shownTasks:   make(map[string]bool),
	}
}

// Observed prints the plan at the start and whenever the plan changes. With --dry-run, the plan is the command's output.
func (r *stepReporter) Observed(o *membership.Observation, plan []membership.Planned) {
	r.seen = o
	r.leader = o.Leader
	if len(plan) == 0 {
		return
	}

	first := r.plan == nil
	known := !first && r.isRestOfPlan(plan)
	r.plan = plan

	// With --ssh, [stepReporter.approveHosts] prints the first plan, together with the steps on the hosts.
	awaitsHosts := first && r.rollout != nil
	if known || awaitsHosts {
		return
	}

	if !first {
		fmt.Fprintln(r.Stderr, "\nThe cluster has changed, so the plan was updated.")
	}
	if r.rollout != nil {
		fmt.Fprintln(r.Stderr, "The steps on the hosts stay as planned.")
	}
	r.showPlan(o, plan, rollout.Steps{})
}

// showPlan prints a plan with its warnings.
func (r *stepReporter) showPlan(o *membership.Observation, plan []membership.Planned, onHosts rollout.Steps) {
	first := !r.hasShownPlan
	r.hasShownPlan = true

	w := r.Stderr
	if r.dryRun {
		if !r.format.ForPeople() {
			return // finishDryRun prints the machine-readable plan
		}
		w = r.Stdout
	}

	r.printSteps(w, o, plan, onHosts)
	if first {
		r.printWarnings(w, r.unknownZones(o, plan))
	}
	if !r.dryRun {
		fmt.Fprintln(w)
	}
}

// unknownZones returns a warning if --zone names an unknown member. It is not an error, because the member may have been
// removed before the command was repeated.
func (r *stepReporter) unknownZones(o *membership.Observation, plan []membership.Planned) []advice.Hint {
	names := slices.Collect(maps.Keys(r.zones))
	for _, p := range plan {
		names = append(names, p.Step.Name) // a step may name a member that does not exist yet
	}

	zones, err := option.ParseZones(r.cluster.Zones.Value())
	if err == nil {
		err = option.CheckZones(o, zones, names)
	}
	if err == nil {
		return nil
	}

	return []advice.Hint{advice.Hintf("%v; %s", err, fail.Hint(err))}
}

// isRestOfPlan reports whether plan consists of the last steps of the printed plan.
//
// It ignores waits and leadership transfers, because a learner can fall behind again and the leader can change on its
// own. It also ignores the order of adjacent removals, which depends on lag and leadership.
func (r *stepReporter) isRestOfPlan(plan []membership.Planned) bool {
	printed := changes(r.plan)
	for _, p := range slices.Backward(changes(plan)) {
		i := len(printed) - 1
		canSkip := func(other membership.Planned) bool {
			return !samePlanned(other, p) && other.Destructive() && p.Destructive()
		}
		for i > 0 && canSkip(printed[i]) {
			i--
		}
		if i < 0 || !samePlanned(printed[i], p) {
			return false
		}

		printed = slices.Delete(printed, i, i+1)
	}
	return true
}

// changes returns the steps of a plan that change the membership.
func changes(plan []membership.Planned) []membership.Planned {
	return slices.DeleteFunc(slices.Clone(plan), func(p membership.Planned) bool {
		return p.Step.Kind == quorum.MoveLeader || p.Step.Kind == quorum.Heal
	})
}

// samePlanned reports whether two steps are the same. It ignores member IDs, because a new member has no ID until it is added.
func samePlanned(a, b membership.Planned) bool {
	return a.Step.Kind == b.Step.Kind && a.Step.Name == b.Step.Name && slices.Equal(a.Step.PeerURLs, b.Step.PeerURLs)
}

// Doing prints a step before it is taken.
func (r *stepReporter) Doing(p membership.Planned) {
	w := r.Stderr
	console.Printf(w, "-> %s\n", stepText(r.seen, p.Step))

	if p.Refused() != nil {
		r.printWarnings(w, p.Warnings) // repeat all warnings, because the step is being forced
	} else {
		r.printWarnings(w, r.newWarnings(p))
	}

	if p.Step.Kind == quorum.Heal {
		r.printStart(r.seen, p.Step)
	}
}

// newWarnings returns the warnings of a step that were not already printed with the plan.
func (r *stepReporter) newWarnings(p membership.Planned) []advice.Hint {
	printed := make(map[string]bool)
	for _, step := range r.plan {
		for _, warning := range step.Warnings {
			printed[warning.Text] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(p.Warnings), func(warning advice.Hint) bool { return printed[warning.Text] })
}

// Waiting prints the reason for waiting whenever it changes, and repeats it periodically. Instructions for the user are
// printed only once.
func (r *stepReporter) Waiting(_ membership.Step, why advice.Hint) {
	t := cmdline.Now()
	if why.Text == r.waitReason && t.Sub(r.waitPrintedAt) < console.RepeatAfter {
		return
	}

	what, toDo, _ := strings.Cut(console.Unbroken(r.Stderr, option.AddTypedFlags(r.Call, why)), "\n")
	console.Printf(r.Stderr, "   waiting: %s\n", what)
	for line := range strings.Lines(toDo) {
		if !r.shownTasks[line] {
			console.Printf(r.Stderr, "     %s\n", strings.TrimSuffix(line, "\n"))
		}
		r.shownTasks[line] = true
	}

	r.waitReason = why.Text
	r.waitPrintedAt = t
}

// Done records a completed step and prints the line that etcdctl would print for it.
func (r *stepReporter) Done(p membership.Planned, o *membership.Observation) {
	leader := r.leader
	r.seen = o
	r.leader = o.Leader
	r.waitReason = ""
	r.last = p.Step
	clear(r.shownTasks)
	r.taken = append(r.taken, p.Step)

	s := p.Step
	switch s.Kind {
	case quorum.AddLearner:
		s.ID = idAt(o, s.PeerURLs)
		r.added = s.ID
	case quorum.Remove:
		r.lastRemoval = s
	case quorum.Promote:
		r.promoted = true
	case quorum.Heal:
		r.printForeignPromotion(o, s)
	}

	line := stepLine(o, s, leader, r.learner)
	switch {
	case line == "" || !r.format.ForPeople():
	case slices.Contains(r.shows, s.Kind) && r.start.render != "" && r.start.out == "":
		// stdout is the configuration file of the new host, so print the line as a comment in that file.
		fmt.Fprintln(r.Stdout, "# "+line)
	case slices.Contains(r.shows, s.Kind):
		fmt.Fprintln(r.Stdout, line)
	default:
		fmt.Fprintln(r.Stderr, line)
	}

	if s.Kind == quorum.AddLearner {
		if slices.Equal(r.lastRemoval.PeerURLs, s.PeerURLs) {
			r.replaced = r.lastRemoval.ID
		}
		r.printStart(o, s)
	}
}

// printForeignPromotion tells the user if another program, such as kubeadm join, made a planned promotion while etcdha
// was waiting for the learner.
func (r *stepReporter) printForeignPromotion(o *membership.Observation, wait membership.Step) {
	if m := o.Member(wait.ID); m == nil || m.Learner {
		return
	}

	for _, p := range r.plan {
		if p.Step.Kind == quorum.Promote && idAt(o, p.Step.PeerURLs) == wait.ID {
			console.Printf(r.Stderr, "-> %s\n   it was promoted while it joined\n", stepText(o, p.Step))
		}
	}
}

// idAt returns the id of the member with these peer URLs, or 0.
func idAt(o *membership.Observation, urls []string) quorum.ID {
	for _, m := range o.Listed() {
		if slices.Equal(slices.Sorted(slices.Values(m.PeerURLs)), slices.Sorted(slices.Values(urls))) {
			return m.ID
		}
	}
	return 0
}

// finish prints which failures the cluster survives now, and what to do next.
func (r *stepReporter) finish(o *membership.Observation) error {
	if r.pendingLearner != nil {
		if err := r.install(o, idAt(o, r.pendingLearner.PeerURLs), r.pendingLearner.Name); err != nil {
			return err
		}
	}

	if !r.format.ForPeople() {
		return r.printResult(o)
	}

	w := r.Stderr
	if r.plan == nil {
		printNothingToDo(w, option.AddToRemedies(r.Call, membership.Findings(withHostCommands(o))))
		for _, note := range membership.Notes(r.goal, o) {
			fmt.Fprintln(w, console.Paint(w, console.Yellow, "  note  "+note))
		}
		if r.pendingLearner != nil {
			r.printStart(o, membership.Step{Step: quorum.Step{ID: idAt(o, r.pendingLearner.PeerURLs)}, Name: r.pendingLearner.Name})
		}
	}

	r.printCount(o)
	first, command := r.suggestNext(o)
	console.PrintThen(w, first, option.WithTypedFlags(r.Call, command))
	return nil
}

// suggestNext returns the command that the user should run next. first describes what to do before that command, and
// may be empty.
func (r *stepReporter) suggestNext(o *membership.Observation) (first string, command advice.Command) {
	// After a peer URL update, remind the user to restart etcd. That is unnecessary with an --on-step hook, which would
	// have restarted etcd.
	if r.last.Kind == quorum.Update && r.start.onStep == "" {
		return "The new peer URLs were not tested. If etcd does not listen there yet, run the member restart above. Then:", advice.MemberStatus
	}

	if r.pendingLearner != nil {
		if m := o.Member(idAt(o, r.pendingLearner.PeerURLs)); m != nil && m.Learner && m.Status == nil {
			return "Start " + r.pendingLearner.Name + ", and then:", advice.Promote(r.pendingLearner.Name)
		}
	}

	findings := slices.DeleteFunc(membership.Findings(withHostCommands(o)), func(f membership.Finding) bool {
		return r.hasTarget && f.Code == finding.LearnerReady
	})
	return "", cmp.Or(option.NextAfter(findings), advice.MemberStatus)
}

// finishDryRun prints the result of a dry run. It returns an error if any step would be refused, because such a plan
// should not be started.
func (r *stepReporter) finishDryRun(ctx context.Context, o *membership.Observation, err error) error {
	if errors.Is(err, errDryRun) {
		err = r.checkRefusals()
		if r.apiservers != nil && r.rollout == nil && err == nil {
			err = r.previewRemovals(ctx, o)
		}
	}

	switch {
	case r.plan == nil && err != nil:
		return err
	case !r.format.ForPeople():
		_, jsonErr := r.format.Print(r.Stdout, stepsOutput(o, r.plan))
		return errors.Join(err, jsonErr)
	case r.plan == nil:
		return r.finish(o)
	}
	return err
}

// checkRefusals returns an error if a step of the plan would be refused.
func (r *stepReporter) checkRefusals() error {
	for _, p := range r.plan {
		if err := p.Refused(); err != nil && r.forceUnsafe == "" {
			return fail.WithHint(fail.As(fail.ErrUnsafe, err), "%s", p.Remedy())
		}
	}
	return nil
}

// previewRemovals prints which apiservers would have to stop using a member before the plan could remove it.
func (r *stepReporter) previewRemovals(ctx context.Context, o *membership.Observation) error {
	var removed []membership.Listed
	var lost []quorum.ID
	for _, p := range r.plan {
		if m := o.Member(p.Step.ID); p.Step.Kind == quorum.Remove && o.NeedsWithdrawal(p.Step.ID, r.plan) {
			removed = append(removed, m.Listed)
			if o.Health(m) == membership.Down {
				lost = append(lost, m.ID)
			}
		}
	}

	r.apiservers.Lost(lost)
	used, err := r.apiservers.Foresee(ctx, o.ClusterID, removed)
	if used != nil {
		console.Printf(r.Stderr, "the removal would wait until %s is no longer used by the kube-apiservers on %s\n",
			strings.Join(used.Members, ", "), strings.Join(used.Hosts, ", "))
		for _, line := range used.Type {
			console.Printf(r.Stderr, "  %s\n", line)
		}
	}
	return err
}

func (r *stepReporter) printCount(o *membership.Observation) {
	fmt.Fprintf(r.Stderr, "\n%s\n", paintSummary(r.Stderr, o))
}

// printResult prints the final member list in etcdctl's JSON format.
func (r *stepReporter) printResult(o *membership.Observation) error {
	var members []membership.Listed
	var term uint64
	for _, m := range o.Members {
		if !m.Ghost {
			members = append(members, m.Listed)
		}
		if m.Status != nil {
			term = max(term, m.Status.RaftTerm)
		}
	}

	out := membersOutput(r.cluster.Etcd.Hex, o.ClusterID, o.Leader, term, members)
	for i, m := range members {
		if m.ID == r.added {
			out.Member = &out.Members[i]
		}
	}

	_, err := r.format.Print(r.Stdout, out)
	return err
}
