package console

import (
	"fmt"
	"io"
	"strings"

	"github.com/etcdha/etcdha/internal/text"
)

// A Cell is one line of text and its color. The color codes do not count toward the width.
type Cell struct{ Text, Colour string }

// A Grid has rows of cells. All rows have the same columns. A row of one cell is a title.
type Grid [][]Cell

// ScreenWidth is the default width of a terminal, in columns.
const ScreenWidth = 80

// Heading returns the first row of a grid.
func Heading(names ...string) []Cell {
	var row []Cell
	for _, name := range names {
		row = append(row, Cell{strings.ToUpper(name), Faint})
	}
	return row
}

// Print prints the rows with the widths of their columns.
func (g Grid) Print(w io.Writer, widths []int) {
	for _, row := range g {
		var line strings.Builder
		for i, c := range row {
			shown := text.Line(c.Text)
			if len(row) > 1 {
				shown = text.Fit(c.Text, widths[i])
			}

			gap := 0
			if i < len(row)-1 {
				gap = widths[i] - text.Width(shown) + 2
			}
			if c.Colour != "" {
				shown = Paint(w, c.Colour, shown)
			}
			line.WriteString(shown + strings.Repeat(" ", gap))
		}
		fmt.Fprintln(Verbatim(w), strings.TrimRight(line.String(), " "))
	}
}

// Widths returns the width of each column. If the grid does not fit on the screen, the first column is narrowed.
func (g Grid) Widths() []int {
	var widths []int
	for _, row := range g {
		for i, c := range row {
			if len(row) == 1 {
				break
			}
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], text.Width(text.Line(c.Text)))
		}
	}

	total := -2
	for _, width := range widths {
		total += width + 2
	}

	const least = 12
	if total > ScreenWidth {
		widths[0] = max(widths[0]-(total-ScreenWidth), min(widths[0], least))
	}
	return widths
}
