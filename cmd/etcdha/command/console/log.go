package console

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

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

// NewTimedLog returns a log that writes sentences, each after the time of day. It suits a command that runs for a long time.
func NewTimedLog(w io.Writer, level slog.Leveler) *slog.Logger {
	return slog.New(plainHandler{w: w, level: level, isTimed: true})
}

// plainHandler prints a record as "warning: message (key: value): cause", followed by its hint. It omits the names of groups.
type plainHandler struct {
	w     io.Writer
	level slog.Leveler
	attrs []slog.Attr

	isTimed bool // each record starts with its time of day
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
	case !h.isTimed: // the line only accompanies the result of the command
		line = Paint(h.w, Faint, line)
	}

	record := line + "\n" + Hint(h.w, hint)
	if h.isTimed {
		record = withTime(r.Time, record)
	}
	_, err := io.WriteString(h.w, record) // a single write keeps concurrent records apart
	return err
}

// withTime puts the time of day before the first line of a record, and indents the other lines as far.
func withTime(t time.Time, record string) string {
	var out strings.Builder
	head := t.Format(time.TimeOnly) + "  "
	for line := range strings.Lines(record) {
		out.WriteString(head + line)
		head = strings.Repeat(" ", len(head))
	}
	return out.String()
}

// sentence formats a log message and its attributes as one line. Only an error can add further lines, as it does at the end
// of a command. The hint attributes are returned separately.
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
		case "error", "reason", "why":
			causes = append(causes, ": "+formatCause(value))
		default:
			details = append(details, a.Key+": "+formatDetail(value))
		}
	}

	if len(details) > 0 {
		message += " (" + strings.Join(details, ", ") + ")"
	}
	return text.Line(message) + strings.Join(causes, ""), hint
}

func formatCause(value slog.Value) string {
	if err, ok := value.Any().(error); ok {
		return text.Error(err)
	}
	return text.Line(value.String())
}

func formatDetail(value slog.Value) string {
	switch v := value.Any().(type) {
	case time.Time:
		return v.UTC().Format(time.DateTime) + " UTC"
	case []string:
		return strings.Join(v, ",")
	}
	return value.String()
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
