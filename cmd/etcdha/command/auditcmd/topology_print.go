package auditcmd

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/text"
)

// drawTopology prints a topology for an 80-column terminal. It prints a table of hosts, a list of problems, and a table
// of failure effects. Both tables use the same column widths.
func drawTopology(w io.Writer, t *audit.Topology) {
	fmt.Fprintf(w, "Control plane: %s\n\n%s\n", text.Line(t.Summary), endpointLine(w, t.Endpoint))
	if t.Quorum != "" {
		fmt.Fprintf(w, "etcd: %s\n", text.Line(t.Quorum))
	}

	domain := commonDomain(t)
	hosts := console.Grid{console.Heading("HOST", audit.PartAPI, audit.PartEtcd, audit.PartControllers, audit.PartScheduler)}
	for _, z := range t.Zones {
		indent := ""
		if len(t.Zones) > 1 || z.Name != "" {
			hosts = append(hosts, []console.Cell{{Text: t.Title(z), Colour: console.Faint}})
			indent = "  "
		}
		for _, h := range z.Hosts {
			hosts = append(hosts, hostRows(h, indent, domain)...)
		}
	}

	losses := lossGrid(t.Losses, domain)
	widths := slices.Concat(hosts, losses).Widths()

	if len(t.Zones) > 0 {
		fmt.Fprintln(w)
		hosts.Print(w, widths)
	}
	printReasons(w, t, domain)
	printLosses(w, t.Losses, losses, domain, widths)
}

func endpointLine(w io.Writer, e *audit.Endpoint) string {
	if e == nil {
		return console.Paint(w, console.Yellow, "no shared API address was found")
	}

	line := text.Line(e.Address + ": " + e.Note())
	switch {
	case e.State == audit.Down || e.State == audit.Degraded:
		return console.Paint(w, console.Red, line)
	case e.Host != "" || e.State == audit.Unknown:
		return console.Paint(w, console.Yellow, line)
	}
	return line
}

// hostRows returns the table rows for a host. A host with several etcd members gets one row per member.
func hostRows(h audit.Host, indent, domain string) [][]console.Cell {
	columns := make(map[string][]console.Cell)
	for _, p := range h.Parts {
		columns[p.Part] = append(columns[p.Part], processCell(p, h.Name))
	}

	name := console.Cell{Text: indent + shortName(h.Name, domain)}
	if h.State == audit.Down {
		name = console.Cell{Text: name.Text + " NotReady", Colour: console.Red} // the word that kubectl uses
	}

	var rows [][]console.Cell
	for i := range max(1, len(columns[audit.PartEtcd])) {
		row := []console.Cell{name}
		for _, part := range audit.Parts() {
			c := console.Cell{}
			if i < len(columns[part]) {
				c = columns[part][i]
			} else if i == 0 && part != audit.PartBackups {
				c = console.Cell{Text: "-", Colour: console.Faint}
			}
			row = append(row, c)
		}

		rows = append(rows, row)
		name = console.Cell{}
	}
	return rows
}

// processCell returns a table cell with the state or role of a process.
func processCell(p audit.Process, host string) console.Cell {
	c := map[audit.State]console.Cell{
		audit.Up:       {Text: "ok", Colour: ""},
		audit.Down:     {Text: "DOWN", Colour: console.Red},
		audit.Unknown:  {Text: "?", Colour: console.Yellow},
		audit.Degraded: {Text: p.Reason, Colour: console.Yellow},
	}[p.State]

	if p.State == audit.Up && p.Role != "" {
		c.Text = string(p.Role)
	}
	if p.Member != "" && p.Member != host { // kubeadm names each member after its host
		c.Text = text.Fit(p.Member, 12) + " " + c.Text
	}
	return c
}

// printReasons prints why hosts and processes are not up, and which information is missing.
func printReasons(w io.Writer, t *audit.Topology, domain string) {
	var lines []string
	add := func(state audit.State, who, reason string) {
		if reason != "" && state != audit.Up {
			mark := map[audit.State]string{
				audit.Down:     console.Paint(w, console.Red, "DOWN"),
				audit.Degraded: console.Paint(w, console.Yellow, "warn"),
			}[state]
			lines = append(lines, text.Line(fmt.Sprintf("%s  %s: %s", cmp.Or(mark, "?   "), who, reason)))
		}
	}

	for _, z := range t.Zones {
		for _, h := range z.Hosts {
			name := shortName(h.Name, domain)
			add(h.State, name, h.Reason)
			for _, p := range h.Parts {
				add(p.State, name+" "+p.Part, p.Reason)
			}
		}
	}
	for _, need := range t.Needs {
		add(audit.Unknown, "missing", need)
	}

	if len(lines) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(lines, "\n"))
	}
}

// commonDomain returns the domain that all hosts share, including the leading dot, or "".
func commonDomain(t *audit.Topology) string {
	common := ""
	first := true
	for _, z := range t.Zones {
		for _, h := range z.Hosts {
			i := strings.IndexByte(h.Name, '.')
			if i < 0 || net.ParseIP(h.Name) != nil {
				return ""
			}
			if !first && h.Name[i:] != common {
				return ""
			}
			common = h.Name[i:]
			first = false
		}
	}
	return common
}
