package console

import (
	"io"
	"regexp"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
)

// minTextWidth is the minimum number of columns that remain for text after an indent.
const minTextWidth = 20

// noBreakSpace stands for a space inside a command while a text is wrapped. A screen escapes it in all other text.
const noBreakSpace = "\u00a0"

var (
	colourCode = regexp.MustCompile(`\x1b\[\d+m`)

	// label matches what precedes the text of a line: an indent, short columns such as "ok    digest  ", and a marker.
	label = regexp.MustCompile(`^ *(\S+( \S+)? {2,})*((etcdha:|error:|warning:|hint:|->|-|\d+\.) )?`)

	// unbreakable matches a piece of prose that must stay on one line. This is usually a single word. It can also be a flag with its
	// placeholder, a number with its unit, a default with its value, or a word with the [Elapsed] time after it.
	unbreakable = regexp.MustCompile(`^(--[\w-]+ [A-Z]{2}|\(?[\d.]+ ([KMGT]iB|%)|\(default: )?[^ ]*(  \d+\.\ds[^ ]*)?`)
)

// Unbroken returns the text of a hint for printing on w. The screen wraps the prose of that text, but none of its commands.
func Unbroken(w io.Writer, hint advice.Hint) string {
	s, ok := w.(*screen)
	if !ok {
		return hint.Text
	}

	return hint.Edit(func(c advice.Command) advice.Command {
		return advice.Command(strings.ReplaceAll(string(c), " ", s.space))
	}).Text
}

// wrapLines wraps each line of s. Continuation lines are aligned with the text after the line's label, such as "hint:".
func wrapLines(s string, width int) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		head, rest := cutLabel(line)
		lines[i] = Wrap(head, rest, width)
	}
	return strings.Join(lines, "\n")
}

// cutLabel splits a line into its label, such as "hint: ", and the text that follows. The line may contain color codes.
func cutLabel(line string) (head, rest string) {
	end := len(label.FindString(withoutColours(line)))
	for _, code := range colourCode.FindAllStringIndex(line, -1) {
		if code[0] < end {
			end += code[1] - code[0]
		}
	}
	return line[:end], line[end:]
}

// Wrap breaks one line of prose at spaces, so that it fits the width. The first line starts with the given head, and further
// lines are indented by the width of that head. A word is never broken, even if it is too long.
func Wrap(head, prose string, width int) string {
	var out strings.Builder
	out.WriteString(head)
	column := shownWidth(head)
	indent := min(column, max(width-minTextWidth, 0))

	for prose != "" {
		rest := strings.TrimLeft(prose, " ")
		gap := prose[:len(prose)-len(rest)]
		unit := unbreakable.FindString(rest)
		column += len(gap) + shownWidth(unit)
		canBreak := gap != "" && unit != ""
		if canBreak && column > width {
			gap = "\n" + strings.Repeat(" ", indent)
			column = indent + shownWidth(unit)
		}

		out.WriteString(gap + unit)
		prose = rest[len(unit):]
	}
	return out.String()
}

func withoutColours(s string) string { return colourCode.ReplaceAllString(s, "") }

func shownWidth(s string) int { return text.Width(withoutColours(s)) }
