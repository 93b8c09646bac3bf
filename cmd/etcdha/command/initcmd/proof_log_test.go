package initcmd

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
)

func TestLogOfTheProofIsPlainOnATerminal(t *testing.T) {
	var unit, screen strings.Builder
	slog.New(slog.NewJSONHandler(&unit, nil)).Warn("cannot read", "revision", 1000000007, "error", "denied", "hint", "allow it")
	c := new(cmdline.Call)
	c.Stderr, c.Log = &screen, console.NewLog(&screen, true, &slog.HandlerOptions{Level: slog.LevelInfo})
	relayLog(t.Context(), c, unit.String()+"panic: no memory\n")
	if want := "warning: cannot read (revision: 1000000007): denied\nhint: allow it\npanic: no memory\n"; screen.String() != want {
		t.Errorf("got %q, want %q", screen.String(), want)
	}
}
