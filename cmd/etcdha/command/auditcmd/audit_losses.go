package auditcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/text"
)

// printFailures prints sentences that describe what stops if a host or zone fails. Hosts and zones with the same
// effects share one sentence.
func printFailures(w io.Writer, losses []audit.Loss) {
	var costs []string
	namesByCost := make(map[string][]string) // hosts and zones, keyed by the description of their failure
	for _, l := range losses {
		cost := costText(l.Costs)
		if namesByCost[cost] == nil {
			costs = append(costs, cost)
		}
		namesByCost[cost] = append(namesByCost[cost], l.Of)
	}

	if len(costs) > 0 {
		fmt.Fprintln(w)
	}
	for _, cost := range costs {
		sentence := text.Line(fmt.Sprintf("If %s fails: %s", english.WordSeries(namesByCost[cost], "or"), cost))
		lines := strings.TrimPrefix(console.Wrap(hangingIndent, sentence, console.Width(w)), hangingIndent)
		fmt.Fprintln(w, strings.ReplaceAll(lines, down, console.Paint(w, console.Red, down)))
	}
}

const (
	down          = "DOWN"
	hangingIndent = "  " // indents the continuation lines of a wrapped sentence
)

// costText describes how a failure affects each part of the control plane. Parts with the same outcome are listed together.
func costText(costs []audit.Cost) string {
	if !slices.ContainsFunc(costs, func(c audit.Cost) bool { return c.Effect != audit.EffectUnknown }) {
		return `unknown: see the lines marked "?" for the missing information`
	}

	var outcomes []string
	parts := make(map[string][]string) // part names, keyed by outcome
	for _, c := range costs {
		outcome := outcomeOf(c)
		if parts[outcome] == nil {
			outcomes = append(outcomes, outcome)
		}
		parts[outcome] = append(parts[outcome], c.Part)
	}

	for i, outcome := range outcomes {
		outcomes[i] = english.WordSeries(parts[outcome], "and") + " " + outcome
	}
	return strings.Join(outcomes, "; ")
}

// outcomeOf describes how a failure affects one part of the control plane.
func outcomeOf(c audit.Cost) string {
	var outcome string
	switch c.Effect {
	case audit.Stays:
		outcome = "ok"
	case audit.Pauses:
		outcome = fmt.Sprintf("back within %ds", c.Seconds)
	case audit.Stops:
		outcome = down + " until repaired"
	case audit.EffectUnknown:
		outcome = "not known"
	}
	if c.Assumed {
		outcome += " by default settings"
	}

	var details []string
	if c.Effect != audit.Stops && c.Left < c.Total {
		details = append(details, fmt.Sprintf("%d of %d left", c.Left, c.Total))
		if c.Part == audit.PartEtcd && c.Left == c.Total/2+1 {
			details = append(details, "no more to lose")
		}
	}
	if c.Note != "" {
		details = append(details, c.Note)
	}

	if len(details) > 0 {
		outcome += " (" + strings.Join(details, ", ") + ")"
	}
	return outcome
}
