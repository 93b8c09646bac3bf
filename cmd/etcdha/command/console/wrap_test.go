package console

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestWrappedLinesHaveAHangingIndent(t *testing.T) {
	for _, want := range [][]string{
		{"The cluster has changed, and so has the plan of it", "for the members."},
		{"hint: start the member on the host that has lost", "      its disk"},
		{"  \x1b[32mok  \x1b[0m  digest    the stream has the SHA-256 that", "                  the member sent"},
		{"\x1b[33mwarning:\x1b[0m this store is nearly full, and has", "         12.5 MiB left"},
		{"  2. 成员成员成员成员成员成员成员成员成员成员 is", "     down"},
		{"  warn  backup-rehearsed  no backup was ever", "                          rehearsed"},
		{"On a control-plane node, etcdha connects as the", "apiserver does. Type yes: "},
	} {
		line := want[0]
		for _, next := range want[1:] {
			line += " " + strings.TrimLeft(next, " ")
		}
		if got := wrapLines(line, 50); got != strings.Join(want, "\n") {
			t.Errorf("got\n%s\nwant\n%s", got, strings.Join(want, "\n"))
		}
	}
}

func TestCommandsAreNeverBroken(t *testing.T) {
	w := NewScreen(io.Discard).(*screen)
	for _, command := range []advice.Command{
		"etcdha member remove m2 --force-unsafe 'the disk, and the host: gone' --cluster in --yes",
		"etcdha apiserver rewire --topology external  # on cp-1; or, if it leaves, repeat this",
		"any-program that has. words, as in prose",
		"some program \\\n  --with flags &&\n  another program",
	} {
		for _, format := range []string{"%s", "hint: if the host is gone: %s", "run %s, and wait"} {
			if got := w.render(Unbroken(w, advice.Hintf(format, command)), 1); !strings.Contains(got, string(command)) {
				t.Errorf("%s\nis broken:\n%s", command, got)
			}
		}
	}
}

func TestProseAroundACommandIsWrapped(t *testing.T) {
	w := NewScreen(io.Discard).(*screen)
	hint := advice.Hintf("hint: if its host is gone: %s, or wait", advice.Command("etcdha member replace m2 NEW --peer-urls=URL"))
	want := "hint: if its host is gone:\n      etcdha member replace m2 NEW --peer-urls=URL,\n      or wait"
	expect.Equal(t, "lines", w.render(Unbroken(w, hint), 50), want)
}

func FuzzWrapChangesOnlySpaces(f *testing.F) {
	f.Add("  \x1b[31mFAIL\x1b[0m  it's down: etcdha member remove 'm 2; \"wait\\ \n\n- \xff  ", uint8(12))
	f.Fuzz(func(t *testing.T, s string, width uint8) {
		if got := wrapLines(s, int(width)); !slices.Equal(strings.Fields(got), strings.Fields(s)) {
			t.Errorf("%q became %q", s, got)
		}
	})
}

func TestTimedLogAlignsTheHint(t *testing.T) {
	var out bytes.Buffer
	record := slog.NewRecord(time.Date(2027, 1, 8, 13, 59, 42, 0, time.UTC), slog.LevelError, "a job has failed", 0)
	record.Add("slot", record.Time, "why", errors.New("disk full"), "hint", "free some space")
	if err := NewTimedLog(NewScreen(&out), slog.LevelInfo).Handler().Handle(t.Context(), record); err != nil {
		t.Fatal(err)
	}

	want := "13:59:42  error: a job has failed (slot: 2027-01-08 13:59:42 UTC): disk full\n          hint: free some space\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestPlainLog(t *testing.T) {
	var out bytes.Buffer
	log := NewLog(NewScreen(&out), true, &slog.HandlerOptions{Level: slog.LevelInfo})
	log.Debug("hidden")
	log.Info("unpacking", "file", "a\nb", "hint", "", "error", nil)
	log.With("store", "s3").Warn("a backup is skipped", "error", errors.New("damaged"), "id", 7, "hint", "etcdha snapshot save")
	want := "unpacking (file: a\\nb)\nwarning: a backup is skipped (store: s3, id: 7): damaged\nhint: etcdha snapshot save\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
