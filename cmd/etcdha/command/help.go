package command

import (
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// helpWidth is the number of columns of a help page.
const helpWidth = 100

// helpTemplate prints a command or a topic. Lines to run, which are its UsageText, come first.
const helpTemplate = `{{wrap (printf "%s - %s" .HelpName .Usage) 4}}
{{with .UsageText}}
{{indent 4 .}}
{{end}}{{with synopsis .}}
Usage: {{.}}
{{end}}{{with .Description}}
{{.}}
{{end}}{{range sections .}}
{{.Title}}:{{$width := .Width}}{{range .Rows}}{{$name := printf "  %-*s  " $width .Name}}
{{$name}}{{wrap .Text (offset $name 0)}}{{end}}
{{end}}`

func printHelp(w io.Writer, c *cli.Command) {
	cli.HelpPrinterCustom(w, helpTemplate, c, map[string]any{
		"wrapAt":   func() int { return helpWidth },
		"synopsis": synopsis,
		"sections": helpSections,
	})
}

// synopsis returns the form of a command line, or "" for a topic.
func synopsis(c *cli.Command) string {
	if c.Action == nil {
		return ""
	}
	form := c.HelpName
	if len(c.VisibleFlags()) > 0 {
		form += " [FLAGS]"
	} else if len(c.Subcommands) > 0 {
		form += " COMMAND"
	}
	return strings.TrimSpace(form + " " + c.ArgsUsage)
}

// A helpSection is a list in a help page.
type helpSection struct {
	Title string
	Rows  []helpRow
}

type helpRow struct{ Name, Text string }

// Width returns the width of the first column.
func (s helpSection) Width() (width int) {
	for _, row := range s.Rows {
		width = max(width, len(row.Name))
	}
	return width
}

// helpSections returns the subcommands of a command and its own flags. The others have the name of a topic as their
// category, and the topic explains them.
func helpSections(c *cli.Command) []helpSection {
	commands, own, shared := helpSection{Title: "Commands"}, helpSection{Title: "Flags"}, helpSection{Title: "Flags of many commands"}
	for _, sub := range c.VisibleCommands() {
		commands.Rows = append(commands.Rows, helpRow{strings.Join(sub.Names(), ", "), sub.Usage})
	}
	var topics []string
	for _, f := range c.VisibleFlags() {
		topic := f.(cli.CategorizableFlag).GetCategory()
		if topic == "" || topic == c.Name {
			own.Rows = append(own.Rows, flagRow(f, topic))
		}
		topics = append(topics, topic)
	}
	for _, topic := range helpTopics() {
		if isRoot := c.HelpName == c.Name; isRoot || topic.Name != c.Name && slices.Contains(topics, topic.Name) {
			shared.Rows = append(shared.Rows, helpRow{topic.HelpName, topic.Usage})
		}
	}
	return slices.DeleteFunc([]helpSection{commands, own, shared}, func(s helpSection) bool { return len(s.Rows) == 0 })
}

// flagRow returns what the library says of a flag, without defaults that go without saying. The page of a topic
// says how its variables are called.
func flagRow(f cli.Flag, topic string) helpRow {
	names, usage, _ := strings.Cut(f.String(), "\t")
	names, _, _ = strings.Cut(names, " [ ") // a flag that may be repeated is there twice

	if first, alias, ok := strings.Cut(names, ", -"); ok { // and a value with each name
		first, _, _ = strings.Cut(first, " ")
		names = first + ", -" + alias
	}
	if topic != "" {
		usage, _, _ = strings.Cut(usage, " [$")
	}
	return helpRow{names, strings.NewReplacer(" (default: false)", "", " (default: 0)", "", " (default: 0s)", "").Replace(usage)}
}
