//go:build linux

package controlplane

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// logEnd is where a capture has ended.
type logEnd struct {
	revision int64
	segments []string // all files of the log
}

// captures creates a ConfigMap, and runs a capture until the store has it.
func (s *site) captures(t *testing.T, store string, member *host, name string, flags ...string) logEnd {
	t.Helper()
	h := s.cps[0]
	capture := h.start(slices.Concat([]string{tool("etcdha"), "snapshot", "capture", "--store=" + store}, etcdFlags(member), flags)...)
	created := number(t, `\d+`, s.creates(t, name))
	wait.Until(t, "the log has "+name, func(context.Context) error {
		history := h.etcdha("snapshot", "list", "--history", "--store="+store).stdout
		return wait.That(number(t, `\d+ to (\d+)`, history) >= created, "the log ends before revision %d:\n%s", created, history)
	})
	capture.signal(unix.SIGTERM)
	return logEnd{number(t, `up to revision (\d+)`, capture.waitDone().stdout), segmentsIn(t, store)}
}

func segmentsIn(t *testing.T, store string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(store, "*/*/log/*"))
	check(t, err)
	return names
}

// damageLog overwrites the first segment behind an earlier end of the log.
func damageLog(t *testing.T, store string, behind logEnd) (mend func()) {
	t.Helper()
	name := slices.DeleteFunc(segmentsIn(t, store), func(name string) bool { return slices.Contains(behind.segments, name) })[0]
	whole, err := os.ReadFile(name)
	check(t, err)
	check(t, os.WriteFile(name, make([]byte, len(whole)), 0o600))
	return func() { check(t, os.WriteFile(name, whole, 0o600)) }
}

// number returns the last group of a pattern, or the whole match, as a number.
func number(t *testing.T, pattern, text string) int64 {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no %s in:\n%s", pattern, text)
	}
	n, err := strconv.ParseInt(found[len(found)-1], 10, 64)
	check(t, err)
	return n
}
