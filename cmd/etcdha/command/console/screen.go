package console

import (
	"crypto/rand"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/etcdha/etcdha/internal/text"
)

// screen writes text for people to stdout or stderr. It escapes control characters, so that no name, key or message can control
// the terminal. A write must not end in the middle of a UTF-8 character. On a terminal, the screen wraps the lines of each write.
type screen struct {
	io.Writer
	colour string    // placeholder for a color escape; random, so that printed text cannot forge it
	space  string    // placeholder for a space inside a command; also random
	held   *HeldText // buffers the output; nil without --quiet

	verbatim bool // lines are never wrapped
}

// NewScreen returns a writer that escapes control characters before it writes to w.
func NewScreen(w io.Writer) io.Writer {
	return &screen{Writer: w, colour: rand.Text(), space: rand.Text()}
}

func (s *screen) Write(p []byte) (int, error) {
	width := unlimited
	if !s.verbatim && IsTerminal(s) {
		width = Width(s)
	}
	shown := s.render(string(p), width)

	ClearStatus()
	if s.held != nil {
		s.held.add(s.Writer, []byte(shown))
	} else if _, err := io.WriteString(s.Writer, shown); err != nil {
		return 0, err
	}
	return len(p), nil
}

// unlimited is the width of a screen that does not wrap its lines.
const unlimited = 0

// render escapes a text, replaces its placeholders, and wraps its lines.
func (s *screen) render(written string, width int) string {
	shown := strings.ReplaceAll(text.Lines(written), s.colour, "\x1b[")
	if width == unlimited {
		return strings.ReplaceAll(shown, s.space, " ")
	}

	shown = wrapLines(strings.ReplaceAll(shown, s.space, noBreakSpace), width)
	return strings.ReplaceAll(shown, noBreakSpace, " ")
}

// Unwrapped returns the writer that underlies a screen, for data that must not be escaped.
func Unwrapped(w io.Writer) io.Writer {
	if s, ok := w.(*screen); ok {
		return s.Writer
	}
	return w
}

// Unheld returns a screen that prints immediately, even with --quiet.
func Unheld(w io.Writer) io.Writer {
	if s, ok := w.(*screen); ok {
		return &screen{Writer: s.Writer, colour: s.colour, space: s.space, verbatim: s.verbatim}
	}
	return w
}

// Verbatim returns a screen that never wraps its lines, for tables, diffs, scripts and the contents of files.
func Verbatim(w io.Writer) io.Writer {
	if s, ok := w.(*screen); ok {
		return &screen{Writer: s.Writer, colour: s.colour, space: s.space, held: s.held, verbatim: true}
	}
	return w
}

// DataWriter returns stdout for data. It escapes control characters only on a terminal.
func DataWriter(stdout io.Writer) io.Writer {
	if IsTerminal(stdout) {
		return Verbatim(Unheld(stdout))
	}
	return Unwrapped(stdout)
}

// IsTerminal reports whether w is a terminal, or a screen that writes to a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := Unwrapped(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Width returns the number of columns of a terminal, or [ScreenWidth] if w does not report any.
func Width(w io.Writer) int {
	if f, ok := Unwrapped(w).(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return ScreenWidth
}

// ANSI color codes, which are used only on a terminal.
const (
	Green  = "32"
	Red    = "31"
	Yellow = "33"
	Faint  = "2"
)

// Paint returns text in a colour if w is a screen on a terminal and NO_COLOR is not set.
func Paint(w io.Writer, colour, text string) string {
	s, ok := w.(*screen)
	if !ok || !IsTerminal(w) || os.Getenv("NO_COLOR") != "" {
		return text
	}
	return s.colour + colour + "m" + text + s.colour + "0m"
}
