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

	"github.com/etcdha/etcdha/internal/advice"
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
// An argument that is an [advice.Command] is not wrapped, nor are the commands of an [advice.Hint].
func Printf(w io.Writer, format string, args ...any) {
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			args[i] = text.Line(arg)
		case advice.Command:
			args[i] = text.Line(Unbroken(w, arg.Hint()))
		case advice.Hint:
			args[i] = text.Line(Unbroken(w, arg))
		case error:
			args[i] = text.Line(arg.Error())
		case fmt.Stringer:
			args[i] = text.Line(arg.String())
		}
	}
	fmt.Fprintf(w, format, args...)
}

// PrintIndented prints a hint, or another text that may have several lines.
func PrintIndented(w io.Writer, indent string, hint advice.Hint) {
	for line := range strings.Lines(Unbroken(w, hint)) {
		Printf(w, "%s%s\n", indent, strings.TrimSuffix(line, "\n"))
	}
}

// PrintNext ends the output of a command with the next command to run.
func PrintNext(w io.Writer, command advice.Command) {
	Printf(Verbatim(w), "\n%s  %s\n", Paint(w, Faint, "next"), command)
}

// PrintThen is like [PrintNext], but prints an instruction before the command. The instruction may be "".
func PrintThen(w io.Writer, first string, command advice.Command) {
	if first != "" {
		Printf(w, "\n%s", first)
	}
	PrintNext(w, command)
}

// Size formats a number of bytes, such as "1.5 GiB".
func Size(bytes int64) string { return humanize.IBytes(uint64(max(bytes, 0))) }
