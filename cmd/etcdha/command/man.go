package command

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
)

func manCommand() *cli.Command {
	return &cli.Command{
		Name:      "man",
		Usage:     "print the man page, which covers every command",
		UsageText: "etcdha man > /usr/local/share/man/man1/etcdha.1",
		Action: func(c *cli.Context) error {
			// Use a new app, because urfave/cli has added its own flags to c.App.
			_, err := io.WriteString(console.DataWriter(c.App.Writer), manPage(newApp(c.App.Version)))
			return err
		},
	}
}

// The fixed header and footer of the man page, in man(7) macros.
const (
	manHead = `.TH ETCDHA 1 "" etcdha "User Commands"
.nh
.ad l
.SH NAME
etcdha \- %s
.SH SYNOPSIS
.B etcdha
COMMAND [FLAGS] [ARGUMENTS]
.SH EXAMPLES
`
	manTail = `.SH FILES
.TP
/etc/etcdha/config.yaml
The configuration of the systemd service etcdha.
.SH SEE ALSO
The manual begins with README.md, in /usr/share/doc/etcdha or in the archive of a release.
Its page docs/command\-line.md has the exit codes and the environment.
.PP
https://github.com/etcdha/etcdha
`
)

// manPage returns the help of all commands and topics as roff. The generator of urfave/cli is not used, because it
// omits descriptions and arguments, and shows only the last word of a subcommand.
func manPage(app *cli.App) string {
	w := new(strings.Builder)
	fmt.Fprintf(w, manHead, roff(app.Usage))
	manLines(w, app.UsageText)

	fmt.Fprintln(w, ".SH COMMANDS")
	manCommands(w, app.Name, app.VisibleCommands())

	fmt.Fprintln(w, ".SH FLAGS SHARED BY MANY COMMANDS")
	for _, topic := range helpTopics() {
		manHelp(w, topic)
	}
	return w.String() + manTail
}

func manCommands(w io.Writer, parent string, commands []*cli.Command) {
	for _, c := range commands {
		c.HelpName = parent + " " + c.Name
		manHelp(w, c)
		manCommands(w, c.HelpName, c.VisibleCommands())
	}
}

// manHelp is the roff version of [printHelp].
func manHelp(w io.Writer, c *cli.Command) {
	fmt.Fprintf(w, ".SS %s\n%s\n", roff(c.HelpName), roff(c.Usage))
	manLines(w, c.UsageText)
	if form := synopsis(c); form != "" {
		fmt.Fprintf(w, ".PP\nUsage: %s\n", roff(form))
	}

	for paragraph := range strings.SplitSeq(c.Description, "\n\n") {
		if isPreformatted(paragraph) {
			manLines(w, paragraph)
		} else if paragraph != "" {
			fmt.Fprintf(w, ".PP\n%s\n", roff(paragraph))
		}
	}

	for _, section := range helpSections(c) {
		fmt.Fprintf(w, ".PP\n%s:\n", section.Title)
		for _, row := range section.Rows {
			fmt.Fprintf(w, ".TP\n\\fB%s\\fR\n%s\n", roff(row.Name), roff(row.Text))
		}
	}
}

// manLines writes preformatted text.
func manLines(w io.Writer, text string) {
	if text != "" {
		fmt.Fprintf(w, ".PP\n.RS 4\n.nf\n%s\n.fi\n.RE\n", roff(text))
	}
}

// roffEscapes escapes the characters that roff would interpret, or would replace with typographic characters that break
// pasted commands.
var roffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`,
	`"`, `\(dq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "\n.", "\n\\&.")

func roff(text string) string { return roffEscapes.Replace("\n" + text)[1:] }
