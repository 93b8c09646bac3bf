package membercmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/status/observed"
)

// printMemberStatus prints the state of a cluster. If next is not empty, it is suggested as the next command to run.
func printMemberStatus(
	w io.Writer, o *membership.Observation, findings []membership.Finding, verdict *daemoncmd.Verdict, next advice.Command,
) {
	fmt.Fprintln(w, paintSummary(w, o))
	if verdict != nil {
		fmt.Fprintln(w, verdict)
	}

	fmt.Fprintln(w)
	printMemberTable(w, o)
	if zones := o.Reported().Zones(); len(zones) > 0 {
		fmt.Fprintln(w)
		printZones(w, zones)
	}

	if len(findings) > 0 {
		fmt.Fprintln(w)
	}
	printCauses(w, findings)

	if next != "" {
		console.PrintNext(w, next)
	}
}

// paintSummary returns a colored one-line summary of the cluster's fault tolerance.
func paintSummary(w io.Writer, o *membership.Observation) string {
	color := console.Green
	switch count := o.Reported().Count(); {
	case count.Tolerates() < 0:
		color = console.Red
	case count.Tolerates() == 0 && count.Voters > 1:
		color = console.Yellow
	}
	return console.Paint(w, color, o.Summary())
}

// printMemberTable prints a row for each member. It colors whole rows, because color codes inside a cell would break
// the column alignment.
func printMemberTable(w io.Writer, o *membership.Observation) {
	var omitted []string
	if !slices.ContainsFunc(o.Members, func(m membership.Member) bool { return m.Zone != "" }) {
		omitted = []string{"ZONE"}
	}

	// Drop columns until the table fits the terminal. Alarms also appear in the findings, and IDs in "member list".
	lines := memberTable(o, omitted)
	isTooWide := func(line string) bool { return console.IsTerminal(w) && text.Width(line) > console.Width(w) }
	for _, column := range []string{"APPLIED", "TERM", "ALARMS", "ID"} {
		if slices.ContainsFunc(lines, isTooWide) {
			omitted = append(omitted, column)
			lines = memberTable(o, omitted)
		}
	}

	for i, line := range lines {
		if color := rowColor(o, i-1); color != "" {
			line = console.Paint(w, color, line)
		}
		fmt.Fprintln(console.Verbatim(w), line)
	}
}

// memberTable returns the header and the rows of the member table, without the omitted columns.
func memberTable(o *membership.Observation, omitted []string) []string {
	header := []string{"NAME", "ID", "ROLE", "HEALTH", "VERSION", "DB (IN USE)", "TERM", "APPLIED", "LAG", "ALARMS", "ZONE"}
	var table strings.Builder
	tab := console.NewColumns(&table)
	row := func(cells ...string) {
		var shown []string
		for i, cell := range cells {
			if !slices.Contains(omitted, header[i]) {
				shown = append(shown, text.Line(cell))
			}
		}
		fmt.Fprintf(tab, "  %s\n", strings.Join(shown, "\t"))
	}

	row(header...)
	for _, m := range o.Members {
		cells := []string{orDash(m.Name), m.ID.String(), memberRole(o, m), memberHealth(o, &m), "-", "-", "-", "-", "-", "-", orDash(m.Zone)}
		if st := m.Status; st != nil {
			cells[4] = orDash(st.Version)
			cells[5] = fmt.Sprintf("%s (%s)", console.Size(st.DBSize), console.Size(st.DBSizeInUse))
			cells[6] = fmt.Sprint(st.RaftTerm)
			cells[7] = fmt.Sprint(st.RaftApplied)
			cells[8] = fmt.Sprint(o.Lag(&m))
		}
		if len(m.Alarms) > 0 {
			cells[9] = joinAlarms(m.Alarms)
		}
		row(cells...)
	}

	_ = tab.Flush() // writing to memory cannot fail
	return strings.Split(strings.TrimSuffix(table.String(), "\n"), "\n")
}

// rowColor returns the color of a table row, or "" for no color. Row -1 is the header.
func rowColor(o *membership.Observation, row int) string {
	if row < 0 {
		return console.Faint
	}

	switch m := o.Members[row]; {
	case m.Status == nil || m.Ghost || o.Health(&m) == membership.CorruptData:
		return console.Red
	case !m.CaughtUp || len(m.Alarms) > 0:
		return console.Yellow
	}
	return ""
}

func memberRole(o *membership.Observation, m membership.Member) string {
	switch {
	case m.Ghost:
		return "none"
	case m.ID == o.Leader:
		return "leader"
	case m.Learner:
		return "learner"
	}
	return "voter"
}

// memberHealth returns the latency of a healthy member, or the problem of an unhealthy member.
func memberHealth(o *membership.Observation, m *membership.Member) string {
	switch health := o.Health(m); {
	case health == membership.Healthy:
		return "ok " + m.Latency.Round(latencyUnit(m.Latency)).String()
	case health == membership.Down && m.Err != nil:
		return "down: " + shortReason(m.Err)
	default:
		return string(health)
	}
}

// latencyUnit returns the unit to which a latency is rounded, so that about two digits are left.
func latencyUnit(d time.Duration) time.Duration {
	if d < 10*time.Millisecond {
		return 100 * time.Microsecond
	}
	return time.Millisecond
}

// shortReason returns the first line of an error without the endpoint prefix, because the table row already identifies
// the member.
func shortReason(err error) string {
	text, _, _ := strings.Cut(err.Error(), "\n")
	if _, reason, ok := strings.Cut(text, ": "); ok && strings.Contains(text[:len(text)-len(reason)], "://") {
		return reason
	}
	return text
}

func joinAlarms(alarms []membership.AlarmType) string {
	var names []string
	for _, a := range alarms {
		names = append(names, string(a))
	}
	return strings.Join(names, ",")
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func printZones(w io.Writer, zones []quorum.ZoneLoss) {
	tab := console.NewColumns(w)
	for _, z := range zones {
		verdict := "keeps quorum"
		if z.Left.Tolerates() < 0 {
			verdict = "QUORUM IS LOST"
		}
		fmt.Fprintf(tab, "  without zone %s\t%d of %d healthy\t%s\n", z.Zone, z.Left.Able, z.Left.Voters, verdict)
	}
	_ = tab.Flush() // write errors are ignored for human-readable output
}

// severities maps each severity to its label and color. All labels have the same width.
var severities = map[membership.Severity]struct{ text, colour string }{
	membership.Critical: {"FAIL", console.Red},
	membership.Warning:  {"warn", console.Yellow},
	membership.Notice:   {"note", console.Faint},
}

// printNothingToDo prints that no membership change is needed. It also lists remaining problems, such as a member that
// has lost its disk.
func printNothingToDo(w io.Writer, findings []membership.Finding) {
	wrong := slices.DeleteFunc(findings, func(f membership.Finding) bool { return f.Severity == membership.Notice || f.ByChoice })
	if len(wrong) == 0 {
		fmt.Fprintln(w, "Nothing to do: the cluster is already in the desired state.")
		return
	}

	fmt.Fprintln(w, "Nothing to do, but the cluster has problems:")
	printCauses(w, wrong)
}

// printCauses groups the findings by cause, and prints one message for each group.
func printCauses(w io.Writer, findings []membership.Finding) {
	for _, c := range observed.Causes(findings) {
		worst := findings[c.Covers[0]] // the findings are sorted by severity
		printFinding(w, membership.Finding{Severity: worst.Severity, Text: c.Text, Remedy: c.Remedy}, c.Details...)
	}
}

func printFinding(w io.Writer, f membership.Finding, details ...string) {
	mark := severities[f.Severity]
	fmt.Fprintf(w, "  %s  %s\n", console.Paint(w, mark.colour, mark.text), strings.ReplaceAll(f.Text, "\n", " "))
	for _, detail := range details {
		fmt.Fprintf(w, "        - %s\n", strings.ReplaceAll(detail, "\n", " "))
	}

	console.PrintIndented(w, "        ", f.Remedy)
}
