package cmdline

import (
	"context"
	"log/slog"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/advice"
)

// A HintEditor adds the flags of a call to the commands of a hint.
type HintEditor func(*Call, advice.Hint) advice.Hint

const hintEditorKey = "hint editor"

// SetHintEditor makes the log of each [Call] pass its hints through edit.
func SetHintEditor(app *cli.App, edit HintEditor) { SetMetadata(app, hintEditorKey, edit) }

// editHints applies the app's [HintEditor] to the log of a call.
//
// It leaves the hints of the daemon alone. The daemon may serve several clusters, and its flags do not select any of them.
func editHints(c *cli.Context, call *Call) {
	edit, ok := c.App.Metadata[hintEditorKey].(HintEditor)
	if !ok || call.Name == daemonCommand {
		return
	}
	call.Log = slog.New(hintHandler{call.Log.Handler(), func(hint advice.Hint) advice.Hint { return edit(call, hint) }})
}

// hintHandler edits each attribute of a record that is an [advice.Hint].
type hintHandler struct {
	slog.Handler
	edit func(advice.Hint) advice.Hint
}

func (h hintHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return hintHandler{h.Handler.WithAttrs(attrs), h.edit}
}

func (h hintHandler) WithGroup(name string) slog.Handler {
	return hintHandler{h.Handler.WithGroup(name), h.edit}
}

func (h hintHandler) Handle(ctx context.Context, r slog.Record) error {
	edited := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		if hint, ok := a.Value.Any().(advice.Hint); ok {
			a.Value = slog.AnyValue(h.edit(hint))
		}
		edited.AddAttrs(a)
	}
	return h.Handler.Handle(ctx, edited)
}
