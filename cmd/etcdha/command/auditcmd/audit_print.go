package auditcmd

import (
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
)

const (
	formMarkdown option.Format = "markdown"
	formJUnit    option.Format = "junit"
)

// auditJSON is the JSON and YAML output of "etcdha audit".
type auditJSON struct {
	*audit.Report
	Verdict *daemoncmd.Verdict `json:"verdict,omitempty"` // set only if the daemon's configuration has the cluster
}

func printAudit(c *cmdline.Call, o *auditOptions, out auditJSON) error {
	switch o.form {
	case formMarkdown:
		return writeMarkdown(console.DataWriter(c.Stdout), out.Report)
	case formJUnit:
		return writeJUnit(console.DataWriter(c.Stdout), out.Report)
	}

	if done, err := o.form.Print(c.Stdout, out); done {
		return err
	}

	if out.Verdict != nil {
		fmt.Fprintln(c.Stdout, out.Verdict)
	}
	printReport(c.Stdout, out.Report, o.all)
	return nil
}

// auditMarks holds the label and color shown for each verdict. All labels have the same width.
var auditMarks = map[audit.Verdict]struct{ text, colour string }{
	audit.Failed:     {"FAIL", console.Red},
	audit.Warning:    {"warn", console.Yellow},
	audit.NotChecked: {"?   ", console.Faint},
	audit.Skipped:    {"skip", console.Faint},
	audit.Passed:     {"ok  ", console.Green},
}

func printReport(w io.Writer, report *audit.Report, all bool) {
	fmt.Fprintf(w, "Control plane: %s\n\n", text.Line(report.Summary))

	width := 0
	for _, r := range report.Results {
		if r.Verdict != audit.Passed || all {
			width = max(width, len(r.ID))
		}
	}
	row := func(v audit.Verdict, name string, line advice.Hint) {
		mark := auditMarks[v]
		console.Printf(w, "  %s  %-*s  %s\n", console.Paint(w, mark.colour, mark.text), width, name, line)
	}

	// Print each root cause with its remedy, followed by its consequences. The results are already sorted that way.
	for _, r := range report.Results {
		name := r.ID
		for i, f := range r.Findings {
			if f.Cause != "" {
				continue
			}
			row(f.Verdict, name, advice.Prose(f.Text))
			name = ""

			// If consecutive findings share a remedy, print it only after the last finding.
			if i+1 < len(r.Findings) && r.Findings[i+1].Remedy.Text == f.Remedy.Text {
				continue
			}
			console.PrintIndented(w, fmt.Sprintf("        %-*s  ", width, ""), f.Remedy)
		}

		for _, c := range consequences(report, r.ID) {
			fmt.Fprintf(w, "  %s  %-*s  %s\n", console.Paint(w, console.Faint, "so  "), width, c.ID, text.Line(c.Findings[0].Text))
		}
	}

	passed := 0
	for _, r := range report.Results {
		switch {
		case r.Verdict == audit.Passed && all:
			row(r.Verdict, r.ID, advice.Prose(r.Title))
		case r.Verdict == audit.Passed:
			passed++
		case r.Verdict == audit.Skipped:
			row(r.Verdict, r.ID, r.Note)
		}
	}

	// Unless --all is set, checks that are missing the same information share a row.
	needs, ids := needsOf(report.Results)
	for _, need := range needs {
		if len(ids[need.Text]) > 1 && !all {
			row(audit.NotChecked, english.Plural(len(ids[need.Text]), "check", ""), advice.Hintf("need %s", need))
			continue
		}
		for _, id := range ids[need.Text] {
			row(audit.NotChecked, id, advice.Hintf("needs %s", need))
		}
	}

	if passed > 0 {
		row(audit.Passed, english.Plural(passed, "check", ""), advice.Prose("--all shows them"))
	}

	printFailures(w, report.Losses)
	if !anyChecked(report) {
		fmt.Fprintln(w, "\nRun etcdha as root on a control-plane host, or pass --kubeconfig, --endpoints or --store")
	}
}

// consequences returns the results that have findings caused by the check with the given id. Each result contains only
// these findings, which need no remedy of their own.
func consequences(report *audit.Report, id string) (found []audit.Result) {
	for _, r := range report.Results {
		r.Findings = slices.DeleteFunc(slices.Clone(r.Findings), func(f audit.Finding) bool { return f.Cause != id })
		if len(r.Findings) == 0 {
			continue
		}

		if more := len(r.Findings) - 1; more > 0 {
			r.Findings[0].Text += fmt.Sprintf(" (and %d more)", more)
		}
		found = append(found, r)
	}
	return found
}

func remedyOf(f audit.Finding) string {
	if f.Cause != "" {
		return "follows from " + f.Cause
	}
	return f.Remedy.Text
}

// anyChecked reports whether any check was run, or skipped on purpose.
func anyChecked(report *audit.Report) bool {
	return slices.ContainsFunc(report.Results, func(r audit.Result) bool { return r.Verdict != audit.NotChecked })
}

// needsOf groups the checks that could not run by the information they are missing. It returns the distinct needs in
// order, and the check ids for each need.
func needsOf(results []audit.Result) (needs []advice.Hint, ids map[string][]string) {
	ids = make(map[string][]string)
	for _, r := range results {
		if r.Verdict != audit.NotChecked {
			continue
		}

		if ids[r.Note.Text] == nil {
			needs = append(needs, r.Note)
		}
		ids[r.Note.Text] = append(ids[r.Note.Text], r.ID)
	}
	return needs, ids
}

// noteOf returns the reason why a check was not run.
func noteOf(r *audit.Result) string {
	if r.Verdict == audit.NotChecked {
		return "needs " + r.Note.Text
	}
	return r.Note.Text
}

var markdown = strings.NewReplacer(`\`, `\\`, "|", `\|`, "&", "&amp;", "<", "&lt;", "`", "\\`", "*", `\*`, "_", `\_`, "[", `\[`, "~", `\~`)

// markdownCell escapes text for a Markdown table, so that it cannot end the cell, start markup or control a terminal.
func markdownCell(s string) string {
	return markdown.Replace(text.Line(strings.ReplaceAll(s, "\n", "; ")))
}

func writeMarkdown(w io.Writer, report *audit.Report) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Control plane: %s\n\n| verdict | check | observed | remedy |\n|---|---|---|---|\n", markdownCell(report.Summary))
	line := func(v audit.Verdict, r *audit.Result, observed, remedy string) {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", v, r.ID, markdownCell(observed), markdownCell(remedy))
	}

	for i := range report.Results {
		r := &report.Results[i]
		for _, f := range r.Findings {
			line(f.Verdict, r, f.Text, remedyOf(f))
		}
		if len(r.Findings) == 0 {
			observed := r.Title
			if !r.Note.IsZero() {
				observed = noteOf(r)
			}
			line(r.Verdict, r, observed, "")
		}
	}

	if len(report.Losses) > 0 {
		fmt.Fprintf(&b, "\n| if this fails | %s |\n|%s\n", strings.Join(audit.Parts(), " | "), strings.Repeat("---|", 1+len(audit.Parts())))
	}
	for _, l := range report.Losses {
		b.WriteString("| " + markdownCell(l.Of))
		for _, c := range l.Costs {
			b.WriteString(" | " + markdownCell(strings.TrimSuffix(c.String()+"; "+c.Note, "; ")))
		}
		b.WriteString(" |\n")
	}

	_, err := io.WriteString(w, b.String())
	return err
}

// junitSuite is the root element of the JUnit XML format that CI systems read. See https://github.com/testmoapp/junitxml.
type junitSuite struct {
	XMLName  xml.Name    `xml:"testsuite"`
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Failures int         `xml:"failures,attr"`
	Skipped  int         `xml:"skipped,attr"`
	Cases    []junitCase `xml:"testcase"`
}

type junitCase struct {
	Class   string        `xml:"classname,attr"`
	Name    string        `xml:"name,attr"`
	Failure *junitMessage `xml:"failure"`
	Skipped *junitMessage `xml:"skipped"`
	Output  string        `xml:"system-out,omitempty"` // the text of warnings
}

type junitMessage struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

func writeJUnit(w io.Writer, report *audit.Report) error {
	suite := junitSuite{Name: "etcdha audit", Tests: len(report.Results)}
	for _, r := range report.Results {
		var found []string
		for _, f := range r.Findings {
			found = append(found, f.Text+"\n"+remedyOf(f))
		}

		test := junitCase{Class: r.Topic, Name: r.ID}
		switch text := strings.Join(found, "\n"); r.Verdict {
		case audit.Failed:
			suite.Failures++
			test.Failure = &junitMessage{r.Findings[0].Text, text}
		case audit.NotChecked, audit.Skipped:
			suite.Skipped++
			test.Skipped = &junitMessage{Message: noteOf(&r)}
		default:
			test.Output = text
		}
		suite.Cases = append(suite.Cases, test)
	}

	data, err := xml.MarshalIndent(suite, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "%s%s\n", xml.Header, data)
	return err
}
