package auditcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
)

// lossGrid returns a table with a row for each host or zone, which shows how its failure affects each part of the control plane.
func lossGrid(losses []audit.Loss, domain string) console.Grid {
	g := console.Grid{console.Heading(append([]string{"IF THIS FAILS"}, audit.Parts()...)...)}
	for _, l := range losses {
		row := []console.Cell{{Text: shortName(l.Of, domain)}}
		for _, c := range l.Costs {
			colour := map[audit.Effect]string{audit.Stops: console.Red, audit.Pauses: console.Yellow, audit.EffectUnknown: console.Yellow}[c.Effect]
			row = append(row, console.Cell{Text: c.String(), Colour: colour})
		}
		g = append(g, row)
	}
	return g
}

// printLosses prints the table of failure effects, followed by its legend and notes.
func printLosses(w io.Writer, losses []audit.Loss, g console.Grid, domain string, widths []int) {
	if len(losses) == 0 {
		return
	}

	fmt.Fprintln(w)
	g.Print(w, widths)

	legend := "26s: recovers within 26 seconds. 2/3: 2 of 3 remain. STOPS: down until repaired."
	assumed := func(c audit.Cost) bool { return c.Assumed }
	if slices.ContainsFunc(losses, func(l audit.Loss) bool { return slices.ContainsFunc(l.Costs, assumed) }) {
		legend += "\n~: assumes default settings, because the actual settings could not be read."
	}
	fmt.Fprintf(w, "\n%s\n", console.Paint(w, console.Faint, legend))

	for _, l := range losses {
		for _, c := range l.Costs {
			if c.Note != "" {
				console.Printf(w, "%s: %s: %s\n", shortName(l.Of, domain), c.Part, c.Note)
			}
		}
	}
}

// shortName returns a host name without the domain that all hosts share.
func shortName(name, domain string) string { return strings.TrimSuffix(name, domain) }
