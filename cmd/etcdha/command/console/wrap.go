package console

import (
	"regexp"
	"strings"

	"github.com/etcdha/etcdha/internal/text"
)

// minTextWidth is the minimum number of columns that remain for text after an indent.
const minTextWidth = 20

const colourPattern = `\x1b\[\d+m`

var (
	colourCode = regexp.MustCompile(colourPattern)

	// label matches what precedes the text of a line: an indent, short columns such as "ok    digest  ", and a marker.
	label = regexp.MustCompile(`^ *(\S+( \S+)? {2,})*((etcdha:|error:|warning:|hint:|->|-|\d+\.) )?`)
)

// wrapLines wraps each line of s. Continuation lines are aligned with the text after the line's label, such as "hint:".
func wrapLines(s string, width int) string {
	lines := strings.Split(s, "\n")
	continuesCommand := false
	for i, line := range lines {
		isContinued := strings.HasSuffix(line, ` \`) || strings.HasSuffix(line, " &&")
		if !isContinued && !continuesCommand {
			head, rest := cutLabel(line)
			lines[i] = Wrap(head, rest, width)
		}
		continuesCommand = isContinued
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
// lines are indented by the width of that head. A word or a command is never broken, even if it is too long.
func Wrap(head, prose string, width int) string {
	var out strings.Builder
	out.WriteString(head)
	column := shownWidth(head)
	indent := min(column, max(width-minTextWidth, 0))

	for prose != "" {
		rest := strings.TrimLeft(prose, " ")
		gap := prose[:len(prose)-len(rest)]
		unit := rest[:unbreakable(rest)]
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
