package membercmd

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/rollout"
)

// A planRow is one step of a printed plan.
type planRow struct {
	text   string
	change *membership.Planned // nil if the step is a backup or runs on a host
}

// planRows returns all steps of the command in execution order.
func (ch *memberChange) planRows(o *membership.Observation, plan []membership.Planned, onHosts rollout.Steps) (rows []planRow) {
	add := func(texts ...string) {
		for _, text := range texts {
			rows = append(rows, planRow{text: text})
		}
	}

	if len(plan) > 0 && ch.backups.isDueBefore(ch.Call) {
		add(backupStep)
	}

	for i, p := range plan {
		add(onHosts.Before[i]...)
		rows = append(rows, planRow{stepText(o, p.Step), &plan[i]})
	}

	switch {
	case !ch.backups.isDueAfter(ch.Call):
		add(onHosts.After...)
	case ch.rollout != nil && ch.rollout.LeavesHere(): // back up before this host loses its keys; see [stepReporter.finishHosts]
		add(backupStep)
		add(onHosts.After...)
	default:
		add(onHosts.After...)
		add(backupStep)
	}
	return rows
}

// printSteps prints each step of a plan, with the cluster's fault tolerance before, during and after each membership
// change. If the first change is refused, the refusal is not printed here, because the command returns it as its error.
func (ch *memberChange) printSteps(w io.Writer, o *membership.Observation, plan []membership.Planned, onHosts rollout.Steps) {
	rows := ch.planRows(o, plan, onHosts)
	if len(rows) == 0 {
		return
	}

	fmt.Fprintf(w, "%s\n\n", paintSummary(w, o))
	lines := planLines(rows)
	isTooWide := console.IsTerminal(w) && slices.ContainsFunc(lines, func(line string) bool { return text.Width(line) > console.Width(w) })
	if !isTooWide && len(plan) > 0 {
		fmt.Fprintln(console.Verbatim(w), console.Paint(w, console.Faint, lines[0]))
	}

	for i, row := range rows {
		if isTooWide {
			printNarrowStep(w, i+1, row)
		} else {
			fmt.Fprintln(console.Verbatim(w), strings.TrimRight(lines[i+1], " "))
		}

		p := row.change
		if p == nil {
			continue
		}
		if err := p.Refused(); err != nil && p != &plan[0] && ch.forceUnsafe == "" {
			console.Printf(w, "     %s  %v\n", console.Paint(w, console.Red, "REFUSED"), err)
		}
		ch.printWarnings(w, p.Warnings)
	}
}

func (ch *memberChange) printWarnings(w io.Writer, warnings []advice.Hint) {
	for _, warning := range warnings {
		console.Printf(w, "     %s  %s\n", console.Paint(w, console.Yellow, "warn"), option.AddTypedFlags(ch.Call, warning))
	}
}

// printNarrowStep prints a step with each column on its own line, for narrow terminals.
func printNarrowStep(w io.Writer, number int, row planRow) {
	console.Printf(w, "%3d  %s\n", number, row.text)

	p := row.change
	if p == nil {
		return
	}
	fmt.Fprintf(w, "     healthy before  %s\n", formatHealth(p.Before))
	fmt.Fprintf(w, "     during          %s\n", canLose(p.During))
	fmt.Fprintf(w, "     healthy after   %s\n", formatHealth(p.After))
}

// planLines formats a plan as a table. It returns the header line followed by a line for each step.
func planLines(rows []planRow) []string {
	var table bytes.Buffer
	tab := console.NewColumns(&table)
	fmt.Fprintln(tab, "\tSTEP\tHEALTHY BEFORE\tDURING\tHEALTHY AFTER")

	for i, row := range rows {
		var before, during, after string
		if p := row.change; p != nil {
			before = formatHealth(p.Before)
			during = canLose(p.During)
			after = formatHealth(p.After)
		}
		step := strings.Join(strings.Fields(row.text), " ")
		fmt.Fprintf(tab, "%3d\t%s\t%s\t%s\t%s\n", i+1, step, before, during, after)
	}

	_ = tab.Flush() // writing to memory cannot fail
	return strings.Split(strings.TrimSuffix(table.String(), "\n"), "\n")
}

// formatHealth describes how many voters are healthy and how many more may fail.
func formatHealth(n quorum.Count) string {
	return fmt.Sprintf("%d of %d, %s", n.Able, n.Voters, canLose(n))
}

func canLose(n quorum.Count) string {
	if t := n.Tolerates(); t >= 0 {
		return fmt.Sprintf("can lose %d", t)
	}
	return "QUORUM LOST"
}

// stepText returns the description of a step that is shown to the user.
func stepText(o *membership.Observation, s membership.Step) string {
	name := stepName(o, s)
	switch s.Kind {
	case quorum.AddLearner:
		return fmt.Sprintf("add %s as a learner, at %s", name, strings.Join(s.PeerURLs, ","))
	case quorum.Promote:
		return fmt.Sprintf("promote %s to a voter", name)
	case quorum.Update:
		return fmt.Sprintf("update %s to %s", name, strings.Join(s.PeerURLs, ","))
	case quorum.MoveLeader:
		return "move the leader to " + name
	case quorum.Heal:
		return fmt.Sprintf("wait until %s is running and has caught up", name)
	}
	return fmt.Sprintf("%s %s", s.Kind, name)
}

// stepName returns the name of the member that a step applies to. It adds the member ID if the name is ambiguous.
func stepName(o *membership.Observation, s membership.Step) string {
	name := s.Name
	if name == "" {
		name = o.Label(s.ID)
	}

	same := 0
	for _, m := range o.Members {
		if m.Name == name {
			same++
		}
	}
	if s.ID != 0 && name != s.ID.String() && same > 1 {
		name += " (" + s.ID.String() + ")"
	}

	return text.Line(name)
}

// stepsJSON is the JSON form of a plan.
type stepsJSON struct {
	Quorum countJSON  `json:"quorum"`
	Steps  []stepJSON `json:"steps"`
}

type stepJSON struct {
	Kind     quorum.Kind   `json:"kind"`
	Name     string        `json:"name"`
	ID       string        `json:"id,omitempty"` // empty if the member has not been added yet
	PeerURLs []string      `json:"peerURLs,omitempty"`
	Before   countJSON     `json:"before"`
	During   countJSON     `json:"during"`
	After    countJSON     `json:"after"`
	Refused  string        `json:"refused,omitempty"`
	Warnings []advice.Hint `json:"warnings,omitempty"`
}

func stepsOutput(o *membership.Observation, plan []membership.Planned) stepsJSON {
	out := stepsJSON{Quorum: countOf(o.State().Count()), Steps: []stepJSON{}}
	for _, p := range plan {
		j := stepJSON{
			Kind: p.Step.Kind, Name: p.Step.Name, PeerURLs: p.Step.PeerURLs, Warnings: p.Warnings,
			Before: countOf(p.Before), During: countOf(p.During), After: countOf(p.After),
		}
		if p.Step.ID != 0 {
			j.ID = p.Step.ID.String()
		}
		if err := p.Refused(); err != nil {
			j.Refused = err.Error()
		}

		out.Steps = append(out.Steps, j)
	}
	return out
}
