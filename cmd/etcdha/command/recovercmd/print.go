package recovercmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/recovery"
)

func printHosts(c *cmdline.Call, v *recovery.View) {
	tab := console.NewColumns(c.Stdout)
	console.PrintRow(tab, "HOST", "ETCD", "KUBE-APISERVER")
	for _, row := range v.Table() {
		console.PrintRow(tab, row[0], row[1], row[2])
	}
	_ = tab.Flush()
	console.Printf(c.Stdout, "\n")

	for _, fault := range v.Faults() {
		console.Printf(c.Stdout, "%s\n", fault.Error())
		console.PrintIndented(c.Stdout, "    ", fail.Hint(fault))
	}
}

// printStores prints which store is used, and which skipped stores or backups may have newer data.
func printStores(c *cmdline.Call, v *recovery.View, stores int) {
	if v.Backup == nil {
		return
	}

	passed := v.Backup.FailedStores
	if v.NeedsContent() { // listing other backups would be misleading if nothing has to be restored
		passed = v.PassedOver()
	}
	for _, what := range passed {
		console.Printf(c.Stdout, "Passed over: %s\n", what)
	}
	if v.NeedsContent() {
		printAlternatives(c, v.Alternatives())
	}

	if stores > 1 {
		console.Printf(c.Stdout, "Using the store %s.\n", v.Backup.Store.Place)
	}
}

// printAlternatives summarizes the other usable backups on a single line. A dry run describes each backup in full.
func printAlternatives(c *cmdline.Call, all []recovery.Alternative) {
	switch {
	case c.DryRun:
		for _, a := range all {
			console.Printf(c.Stdout, "Passed over: %s\n", option.AddTypedFlags(c, a.Advice()))
		}
	case len(all) == 1:
		console.Printf(c.Stdout, "Passed over: %s; see --dry-run\n", all[0].Brief)
	case len(all) > 1:
		console.Printf(c.Stdout, "Passed over: %s, and %d more; see --dry-run\n", all[0].Brief, len(all)-1)
	}
}

// printPlan prints the steps of a plan and then its risks, so that the risks appear right above the confirmation prompt.
func printPlan(c *cmdline.Call, v *recovery.View, plan *recovery.Plan, preview string) {
	console.Printf(c.Stdout, "%s\n", v.Diagnosis())
	if note := cmp.Or(v.Unfinished(), v.UnusedFile()); note != "" {
		console.Printf(c.Stdout, "%s\n", note)
	}
	if len(plan.Steps) == 0 {
		return
	}

	if v.UnusedFile() != "" {
		console.Printf(c.Stdout, "To restore it anyway and lose the later writes, add:%s\n", v.ReplaceFlag())
	}
	printSteps(c, plan.Steps)
	fmt.Fprintln(c.Stdout, preview)

	if unknown := v.UnknownVersions(plan); unknown != "" {
		console.Printf(c.Stdout, "%s\n", unknown)
	}
	printMissingKeys(c, v, plan)
	for _, err := range plan.LeftOut {
		console.Printf(c.Stdout, "Left out: %s\n", err.Error())
	}
	for _, line := range slices.Concat(v.ChangedMembers(), v.PromotedLearners(), plan.Overwritten()) {
		console.Printf(c.Stdout, "%s\n", line)
	}
	if warning := plan.DescribeAbandoned(); warning != "" {
		console.Printf(c.Stdout, "%s\n", warning)
	}
	printLoss(c, plan.Loss, v.GoesBack())
}

// printUnreadStores warns that no store was read, so the plan may lose writes that exist in a backup.
func printUnreadStores(c *cmdline.Call, v *recovery.View) {
	console.Printf(c.Stdout, "No store was read, and a backup may have those writes. If you have backups, add --store URL.\n")

	for _, h := range v.Hosts {
		if h.Service == recovery.ServiceRuns && !v.IsRetired(h) {
			console.Printf(c.Stdout, "%s runs the etcdha service. To use its stores, run %s there.\n", h.Name, advice.Command("etcdha recover"))
			return
		}
	}
}

func printMissingKeys(c *cmdline.Call, v *recovery.View, plan *recovery.Plan) {
	for _, err := range v.MissingKeys(plan) {
		console.Printf(c.Stdout, "  %s  %s\n", console.Paint(c.Stdout, console.Red, "RISK"), strings.ReplaceAll(err.Error(), "\n", "; "))
		console.PrintIndented(c.Stdout, "        ", option.AddTypedFlags(c, fail.Hint(err)))
	}
}

func (r *result) reportEndpoint(c *cmdline.Call, e recovery.Endpoint) {
	if e.State != recovery.NoEndpoint {
		r.Endpoint = &endpointResult{Address: e.Address, Serves: e.IsFine(), Detail: e.String()}
		console.Printf(c.Stdout, "%s\n", e.String())
	}
}

func printLoss(c *cmdline.Call, after *recovery.Moment, isRollback bool) {
	if after == nil {
		return
	}

	loss := after.DescribeLoss(cmdline.Now())
	if isRollback {
		loss = after.DescribeRollback(cmdline.Now())
	}
	console.Printf(c.Stdout, "%s%s.\n", strings.ToUpper(loss[:1]), loss[1:])
}

// progress prints what the hosts are doing, and the outcome of each step.
type progress struct {
	waitingSince time.Time // zero unless a wait is in progress
	call         *cmdline.Call
	result       *result
	began        time.Time

	// hadWork is set once the recovery has waited for something, has run a step, or has had a non-empty plan approved.
	// Unlike hasBegun, it can be set before the user has confirmed anything.
	hadWork bool

	// hasBegun is set once a non-empty plan has been approved.
	hasBegun bool

	// mayGiveUp is set while a rollback can still be abandoned. That is the case as long as the rollback has done no more
	// than stop the apiservers and back up the current state.
	mayGiveUp bool

	mu    sync.Mutex
	shown map[string]shownLine // the last progress line of each host
}

type shownLine struct {
	text string
	at   time.Time
}

// quietTime is the minimum interval between progress lines of a host. Steps shorter than this print no progress.
const quietTime = 3 * time.Second

// report shows what a host is doing. On a terminal, the next output erases that line.
func (p *progress) report(host, line string) {
	if !p.call.Bars {
		p.print(host, line)
	} else if p.isDue(host, line, quietTime) { // all hosts share the line, so a host that is still busy must soon get it back
		console.ShowStatus(p.call.Stderr, "  "+host+": "+line)
	}
}

// print prints a line about a host that stays on the screen.
func (p *progress) print(host, line string) {
	if p.isDue(host, line, console.RepeatAfter) {
		console.Printf(p.call.Stderr, "        %s\n", console.Paint(p.call.Stderr, console.Faint, text.Line(host+": "+line)))
	}
}

// isDue reports whether it is time to show a line about a host. If so, it records the line as shown. An unchanged line is due
// again after repeatAfter.
func (p *progress) isDue(host, line string, repeatAfter time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	last, isKnown := p.shown[host]
	switch now := cmdline.Now(); {
	case !isKnown:
		p.shown[host] = shownLine{at: now}
	case now.Sub(last.at) >= repeatAfter, now.Sub(last.at) >= quietTime && line != last.text:
		p.shown[host] = shownLine{line, now}
		return true
	}
	return false
}

func (p *progress) reportWait(step *recovery.Step, limit time.Duration) {
	p.hadWork = true
	if p.waitingSince.IsZero() {
		p.waitingSince = cmdline.Now()
	}

	for _, h := range step.On {
		wait := fmt.Sprintf("%s, for at most %s", step.Kind, limit)
		explained := wait
		if causes := step.Causes(h); len(causes) > 0 {
			explained = timer.Reason(wait, strings.Join(causes, "; "), cmdline.Now().Sub(p.waitingSince))
		}

		if explained == wait {
			p.report(h.Name, wait)
		} else {
			p.print(h.Name, explained) // the user may have to act on the cause, so it must stay readable
		}
	}
}

func (p *progress) reportEndpointWait(limit time.Duration) {
	p.report("controlPlaneEndpoint", fmt.Sprintf("wait up to %s for this cluster to answer", limit))
}

func (p *progress) finishStep(step *recovery.Step, took time.Duration, printed string, err error) {
	p.mayGiveUp = step.Kind == recovery.SavePresent || p.mayGiveUp && step.Kind == recovery.StopAPIServer

	p.mu.Lock()
	defer p.mu.Unlock()

	clear(p.shown)
	p.hadWork = true
	p.waitingSince = time.Time{}
	p.result.Steps = append(p.result.Steps, doneStep{option.NewOutcome(p.call, err), newStepResult(step), took.Seconds()})

	w := p.call.Stdout
	mark := console.Paint(w, console.Green, "ok  ")
	if err != nil {
		mark = console.Paint(w, console.Red, "FAIL")
	}
	console.Printf(w, "  %s  %s%s\n", mark, step.Label(), console.Elapsed(w, took))
	if step.Kind == recovery.Compare {
		fmt.Fprintf(w, "\n%s", printed) // the output has several lines
	}
}
