package console

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
)

// NewLog returns a log that writes key=value lines to a screen. If asSentences is true, the log writes sentences for people
// instead.
func NewLog(w io.Writer, asSentences bool, o *slog.HandlerOptions) *slog.Logger {
	if asSentences {
		return slog.New(plainHandler{w: w, level: o.Level})
	}
	return slog.New(slog.NewTextHandler(Verbatim(w), o))
}

// plainHandler prints a record as "warning: message (key: value): cause", followed by its hint. It omits the names of groups.
type plainHandler struct {
	w     io.Writer
	level slog.Leveler
	attrs []slog.Attr
}

func (h plainHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= h.level.Level()
}

func (h plainHandler) WithGroup(string) slog.Handler { return h }

func (h plainHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

func (h plainHandler) Handle(_ context.Context, r slog.Record) error {
	line, hint := sentence(r.Message, slices.AppendSeq(slices.Clone(h.attrs), r.Attrs))
	switch {
	case r.Level >= slog.LevelError:
		line = Paint(h.w, Red, "error:") + " " + line
	case r.Level >= slog.LevelWarn:
		line = Paint(h.w, Yellow, "warning:") + " " + line
	default:
		line = Paint(h.w, Faint, line)
	}

	_, err := fmt.Fprintf(h.w, "%s\n%s", line, Hint(h.w, hint)) // a single write keeps concurrent records apart
	return err
}

// sentence formats a log message and its attributes as one line. The hint attributes are returned separately.
func sentence(message string, attrs []slog.Attr) (line string, hint advice.Hint) {
	var details, causes []string
	for _, a := range attrs {
		value := a.Value.Resolve()
		if value.Any() == nil || value.String() == "" {
			continue
		}

		switch a.Key {
		case "hint", "command":
			hint = advice.Lines(hint, advice.Hintf("%v", value.Any()))
		case "error", "reason":
			causes = append(causes, ": "+value.String())
		default:
			details = append(details, a.Key+": "+value.String())
		}
	}

	if len(details) > 0 {
		message += " (" + strings.Join(details, ", ") + ")"
	}
	return text.Line(message + strings.Join(causes, "")), hint
}

// Hint returns the lines that show a hint on w, or "" for an empty hint. On a terminal, all lines are aligned.
func Hint(w io.Writer, hint advice.Hint) string {
	const head = "hint: "
	if hint.IsZero() {
		return ""
	}

	lines := Unbroken(w, hint)
	if IsTerminal(w) {
		lines = strings.ReplaceAll(lines, "\n", "\n"+strings.Repeat(" ", len(head)))
	}
	return head + lines + "\n"
}
