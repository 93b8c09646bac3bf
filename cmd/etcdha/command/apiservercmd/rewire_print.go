package apiservercmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
)

// rewired is the JSON output of rewire and rollback.
type rewired struct {
	File        string              `json:"file"`
	Form        etcdservers.Form    `json:"form"`
	Flag        string              `json:"flag"`
	Topology    apiserver.Topology  `json:"topology,omitempty"` // empty with --offline
	Before      []string            `json:"before"`
	Servers     []string            `json:"servers"`
	Changed     bool                `json:"changed"`     // always false with --dry-run
	WouldChange bool                `json:"wouldChange"` // true if --dry-run finds a change that would be accepted
	LeftOut     []apiserver.LeftOut `json:"leftOut,omitempty"`
}

func (r *rewiring) output(changed bool) rewired {
	return rewired{
		File: r.File.Path, Form: r.File.Form, Flag: r.File.Flag, Topology: r.Choice.Topology,
		Before: r.File.Servers, Servers: r.Choice.Servers, Changed: changed, LeftOut: r.Choice.LeftOut,
	}
}

// printNothing prints that the server list is already correct.
func (r *rewiring) printNothing() error {
	done, err := r.format.Print(r.Stdout, r.output(false))
	if done {
		return err
	}

	console.Printf(r.Stdout, "nothing to do: %s already lists these servers\n", r.File.Path)
	return nil
}

// printWouldChange prints the JSON output of a dry run. In text mode it prints nothing, because the diff was already shown.
func (r *rewiring) printWouldChange() error {
	out := r.output(false)
	out.WouldChange = true
	_, err := r.format.Print(r.Stdout, out)
	return err
}

func (r *rewiring) printChanged() error {
	done, err := r.format.Print(r.Stdout, r.output(true))
	if done {
		return err
	}

	console.PrintNext(r.Stdout, advice.Command("etcdha apiserver show"+repeatApiserver(r.Call)))
	return nil
}

func (r *rewiring) printLeftOut() {
	for _, l := range r.Choice.LeftOut {
		console.Printf(r.Stderr, "%s is omitted: it %s\n", l.What, l.Reason)
	}
}

// printFailureHints prints where to find the apiserver's log, after a failed change that may have restarted the apiserver.
func (r *rewiring) printFailureHints(err error) {
	if !errors.Is(err, apiserver.ErrTakenBack) {
		return
	}

	if r.File.Log != "" {
		console.Printf(r.Stderr, "the apiserver's log: %s\n", r.File.Log)
	}
	console.PrintNext(r.Stderr, advice.Command("etcdha apiserver show"+repeatApiserver(r.Call)))
}

// printChange prints a diff of the change if the output format is human-readable.
func (r *rewiring) printChange() error {
	after, err := r.File.With(r.Choice.Servers)
	if err != nil {
		return host.WithRemedy(err)
	}

	if r.format.ForPeople() {
		console.Printf(r.Stdout, "%s, %s\n", r.File.Path, r.File.Where)
		printDiff(r.Stdout, r.File, r.Choice.Servers, after)
	}
	return nil
}

// printDiff prints the lines that change. It prints no context lines, because they may contain
// secrets.
func printDiff(w io.Writer, f *etcdservers.File, servers []string, after []byte) {
	console.EachChange(f.Path, f.Data(), after, func(removed bool, line string) {
		color := console.Green
		list := servers
		if removed {
			color = console.Red
			list = f.Servers
		}

		fmt.Fprintln(console.Verbatim(w), console.Paint(w, color, line[:1]+cutAround(line[1:], list)))
	})
}

// longLine is the length above which a diff line is shortened. A flag with a server list fits within this limit. A
// longer line is a whole command and may contain secrets, such as a token in a variable.
const longLine = 200

// cutAround shortens a long line to the --etcd-servers flag and its value. It returns short lines unchanged.
func cutAround(line string, servers []string) string {
	if len(line) <= longLine {
		return line
	}

	list := strings.Join(servers, ",")
	for _, before := range []string{etcdservers.FlagName + "=", etcdservers.FlagName + " ", ""} {
		if i := strings.Index(line, before+list); i >= 0 {
			return " ... " + line[i:i+len(before+list)] + " ..."
		}
	}
	return " ..."
}
