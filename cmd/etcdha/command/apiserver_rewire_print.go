package command

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
)

// rewired is the JSON output of rewire and rollback.
type rewired struct {
	File        string              `json:"file"`
	Form        etcdservers.Form    `json:"form"`
	Flag        string              `json:"flag"`
	Topology    apiserver.Topology  `json:"topology,omitempty"` // unknown offline
	Before      []string            `json:"before"`
	Servers     []string            `json:"servers"`
	Changed     bool                `json:"changed"`     // false with --dry-run
	WouldChange bool                `json:"wouldChange"` // with --dry-run, unless the change would be refused
	LeftOut     []apiserver.LeftOut `json:"leftOut,omitempty"`
}

func (r *rewiring) output(changed bool) rewired {
	return rewired{
		File: r.File.Path, Form: r.File.Form, Flag: r.File.Flag, Topology: r.Choice.Topology,
		Before: r.File.Servers, Servers: r.Choice.Servers, Changed: changed, LeftOut: r.Choice.LeftOut,
	}
}

// printNothing reports that the list is already correct.
func (r *rewiring) printNothing() error {
	if done, err := r.format.print(r.stdout, r.output(false)); done {
		return err
	}
	printText(r.stdout, "nothing to do: %s has these servers\n", r.File.Path)
	return nil
}

// printWouldChange prints the JSON output of a dry run. People have already seen the change.
func (r *rewiring) printWouldChange() error {
	out := r.output(false)
	out.WouldChange = true
	_, err := r.format.print(r.stdout, out)
	return err
}

func (r *rewiring) printChanged() error {
	if done, err := r.format.print(r.stdout, r.output(true)); done {
		return err
	}
	printNext(r.stdout, "etcdha apiserver show%s", repeatApiserver(r.call))
	return nil
}

func (r *rewiring) printLeftOut() {
	for _, l := range r.Choice.LeftOut {
		printText(r.stderr, "%s is omitted: it %s\n", l.What, l.Reason)
	}
}

// printAfter prints where the log is, after a failure that may have restarted the apiserver.
func (r *rewiring) printAfter(err error) {
	if !errors.Is(err, apiserver.ErrTakenBack) {
		return
	}
	if r.File.Log != "" {
		printText(r.stderr, "the apiserver's log: %s\n", r.File.Log)
	}
	printNext(r.stderr, "etcdha apiserver show%s", repeatApiserver(r.call))
}

// printChange prints the change, for people.
func (r *rewiring) printChange() error {
	after, err := r.File.With(r.Choice.Servers)
	if err != nil {
		return host.WithRemedy(err)
	}
	if r.format.forPeople() {
		printText(r.stdout, "%s, %s\n", r.File.Path, r.File.Where)
		printDiff(r.stdout, r.File, r.Choice.Servers, after)
	}
	return nil
}

// printDiff prints the lines that change. It prints no context lines, because they may contain
// secrets.
func printDiff(w io.Writer, f *etcdservers.File, servers []string, after []byte) {
	eachChange(f.Path, f.Data(), after, func(removed bool, line string) {
		color, list := green, servers
		if removed {
			color, list = red, f.Servers
		}
		fmt.Fprintln(w, paint(w, color, line[:1]+cutAround(line[1:], list)))
	})
}

// printChanged prints the name of a file, and its lines that change.
func printChanged(w io.Writer, name string, before, after []byte) {
	printText(w, "%s\n", name)
	eachChange(name, before, after, func(removed bool, line string) {
		color := green
		if removed {
			color = red
		}
		fmt.Fprintln(w, paint(w, color, line))
	})
}

// eachChange calls show with each line that is removed or added. The line begins with - or +.
func eachChange(name string, before, after []byte, show func(removed bool, line string)) {
	for line := range strings.Lines(string(diff.Diff(name, before, name, after))) {
		switch {
		case strings.HasPrefix(line, "diff "), strings.HasPrefix(line, "--- "), strings.HasPrefix(line, "+++ "):
		case line[0] == '-', line[0] == '+':
			show(line[0] == '-', strings.TrimRight(line, "\r\n"))
		}
	}
}

// longLine is longer than a flag with a list. A longer line is a whole command, and may contain
// secrets, such as a token in a variable.
const longLine = 200

// cutAround returns a line. A long line is cut to the flag and its list.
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

// siteReporter prints the stages of a long change to stderr.
type siteReporter struct {
	stderr io.Writer
	now    func() time.Time
	why    string    // last reason for waiting
	at     time.Time // when it was printed
}

// newStages returns a reporter for one change.
func (c *console) newStages() *siteReporter { return &siteReporter{stderr: c.stderr, now: c.now} }

// Doing prints the stage that begins.
func (r *siteReporter) Doing(stage string) {
	r.why = ""
	printText(r.stderr, "-> %s\n", stage)
}

// Waiting prints a reason once, and repeats it from time to time.
func (r *siteReporter) Waiting(why string) {
	t := r.now()
	if why == r.why && t.Sub(r.at) < repeatAfter {
		return
	}
	r.why, r.at = why, t
	printText(r.stderr, "   %s\n", paint(r.stderr, faint, "waiting: "+why))
}

// Done prints the result of a stage.
func (r *siteReporter) Done(result string) { printText(r.stderr, "   %s\n", result) }
