package console

import (
	"fmt"
	"io"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
)

// PrintDiff prints the name of a file, and its lines that change.
func PrintDiff(w io.Writer, name string, before, after []byte) {
	Printf(w, "%s\n", name)
	EachChange(name, before, after, func(removed bool, line string) {
		color := Green
		if removed {
			color = Red
		}
		fmt.Fprintln(Verbatim(w), Paint(w, color, line))
	})
}

// EachChange calls the callback for each line that is removed or added. The line begins with - or +.
func EachChange(name string, before, after []byte, show func(removed bool, line string)) {
	for line := range strings.Lines(string(diff.Diff(name, before, name, after))) {
		switch {
		case strings.HasPrefix(line, "diff "), strings.HasPrefix(line, "--- "), strings.HasPrefix(line, "+++ "):
		case line[0] == '-', line[0] == '+':
			show(line[0] == '-', strings.TrimRight(line, "\r\n"))
		}
	}
}
