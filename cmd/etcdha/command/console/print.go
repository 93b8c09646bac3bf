package console

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/olekukonko/tablewriter"
	"github.com/olekukonko/tablewriter/tw"

	"github.com/etcdha/etcdha/internal/text"
)

// Elapsed formats a duration for printing at the end of a line. It returns "" if the duration is short.
func Elapsed(w io.Writer, took time.Duration) string {
	if took < time.Second/20 {
		return ""
	}
	return Paint(w, Faint, fmt.Sprintf("  %.1fs", took.Seconds()))
}

// NewColumns returns a table without borders. [PrintRow] adds a row, and Flush prints the table.
func NewColumns(w io.Writer) *tabwriter.Writer {
	return tabwriter.NewWriter(Verbatim(w), 0, 0, 2, ' ', 0)
}

// PrintRow prints a row of a table, each cell in one line.
func PrintRow(tab *tabwriter.Writer, cells ...any) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = text.Line(fmt.Sprint(cell))
	}
	fmt.Fprintln(tab, strings.Join(row, "\t"))
}

// PrintGrid prints a table with borders, as etcdctl and etcdutl do.
func PrintGrid(w io.Writer, header []string, rows [][]string) {
	config := tablewriter.NewConfigBuilder().WithRowAlignment(tw.AlignRight)
	t := tablewriter.NewTable(Verbatim(w), tablewriter.WithConfig(config.Build()))
	t.Header(header)
	for _, row := range rows {
		_ = t.Append(row) // a row of strings cannot fail
	}
	_ = t.Render()
}

// Printf prints human-readable text. Line breaks in the arguments are escaped, so only the format can start a new line.
func Printf(w io.Writer, format string, args ...any) {
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			args[i] = text.Line(arg)
		case error:
			args[i] = text.Line(arg.Error())
		case fmt.Stringer:
			args[i] = text.Line(arg.String())
		}
	}
	fmt.Fprintf(w, format, args...)
}

// PrintIndented prints a text that may have several lines, such as a hint.
func PrintIndented(w io.Writer, indent, lines string) {
	for line := range strings.Lines(lines) {
		Printf(w, "%s%s\n", indent, strings.TrimSuffix(line, "\n"))
	}
}

// PrintNext ends the output of a command with the next command to run.
func PrintNext(w io.Writer, format string, args ...any) {
	Printf(Verbatim(w), "\n%s  %s\n", Paint(w, Faint, "next"), fmt.Sprintf(format, args...))
}

// PrintThen is like [PrintNext], but prints an instruction before the command. The instruction may be "".
func PrintThen(w io.Writer, first, command string) {
	if first != "" {
		Printf(w, "\n%s", first)
	}
	PrintNext(w, "%s", command)
}

// Size formats a number of bytes, such as "1.5 GiB".
func Size(bytes int64) string { return humanize.IBytes(uint64(max(bytes, 0))) }
