package command

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
)

const (
	// maxHelpWidth keeps paragraphs readable on a wide terminal.
	maxHelpWidth = 100

	// maxNameWidth limits the first column of a list. A longer name gets a line of its own.
	maxNameWidth = 26
)

// printHelp prints the help of a command or a topic. The examples in its UsageText come first.
func printHelp(w io.Writer, c *cli.Command) {
	w = console.Verbatim(w)
	width := min(console.Width(w), maxHelpWidth)

	fmt.Fprintln(w, console.Wrap(c.HelpName+" - ", c.Usage, width))
	if c.UsageText != "" {
		fmt.Fprintln(w)
		console.PrintIndented(w, "    ", advice.Prose(c.UsageText))
	}
	if form := synopsis(c); form != "" {
		fmt.Fprintf(w, "\nUsage: %s\n", form)
	}

	for paragraph := range strings.SplitSeq(c.Description, "\n\n") {
		if isPreformatted(paragraph) {
			fmt.Fprintf(w, "\n%s\n", paragraph)
		} else if paragraph != "" {
			fmt.Fprintf(w, "\n%s\n", console.Wrap("", strings.ReplaceAll(paragraph, "\n", " "), width))
		}
	}

	for _, section := range helpSections(c) {
		section.print(w, width)
	}
}

// isPreformatted reports whether a paragraph contains a table or commands, and so must not be rewrapped.
func isPreformatted(paragraph string) bool { return strings.Contains(paragraph, "  ") }

// synopsis returns a command's usage line, or "" for a help topic.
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

	minNameWidth int // minimum width of the first column, to align several lists
}

type helpRow struct{ Name, Text string }

func (s helpSection) print(w io.Writer, width int) {
	column := s.minNameWidth
	for _, row := range s.Rows {
		if len(row.Name) <= maxNameWidth {
			column = max(column, len(row.Name))
		}
	}

	fmt.Fprintf(w, "\n%s:\n", s.Title)
	for _, row := range s.Rows {
		if len(row.Name) > column {
			fmt.Fprintf(w, "  %s\n", row.Name)
			row.Name = ""
		}
		fmt.Fprintln(w, console.Wrap(fmt.Sprintf("  %-*s  ", column, row.Name), row.Text, width))
	}
}

// commandSections returns a list for each category of subcommands. The commands of a category are adjacent.
func commandSections(c *cli.Command) (sections []helpSection) {
	column := 0
	for _, sub := range c.VisibleCommands() {
		title := cmp.Or(sub.Category, "Commands")
		name := strings.Join(sub.Names(), ", ")
		if len(sections) == 0 || sections[len(sections)-1].Title != title {
			sections = append(sections, helpSection{Title: title})
		}
		last := &sections[len(sections)-1]
		last.Rows = append(last.Rows, helpRow{name, sub.Usage})
		column = max(column, len(name))
	}

	for i := range sections {
		sections[i].minNameWidth = column
	}
	return sections
}

// helpSections returns the lists on a command's help page: its subcommands, its own flags, and the help topics that
// describe its shared flags. The category of a shared flag is the name of the topic that describes it.
func helpSections(c *cli.Command) []helpSection {
	own := helpSection{Title: "Flags"}
	shared := helpSection{Title: "Flags shared by many commands"}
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

	return slices.DeleteFunc(append(commandSections(c), own, shared), func(s helpSection) bool { return len(s.Rows) == 0 })
}

// flagRow returns the help for one flag, without zero defaults. On a topic's page, it also omits the environment
// variables, which the topic's description explains.
func flagRow(f cli.Flag, topic string) helpRow {
	forms, usage, _ := strings.Cut(f.String(), "\t")
	first, _, _ := strings.Cut(forms, " [ ") // urfave/cli prints a repeatable flag twice
	first, _, _ = strings.Cut(first, ", -")
	names, placeholder, _ := strings.Cut(first, " ")

	for _, alias := range f.Names()[1:] {
		if len(alias) == 1 { // longer aliases are old spellings
			names += ", -" + alias
		}
	}

	// Show the placeholder only if the flag consumes the next argument. urfave/cli would also show one for a switch whose
	// value is optional.
	if cmdline.TakesValue(f) {
		names += " " + placeholder
	}

	if topic != "" {
		usage, _, _ = strings.Cut(usage, " [$")
	}
	return helpRow{names, strings.NewReplacer(" (default: false)", "", " (default: 0)", "", " (default: 0s)", "").Replace(usage)}
}
