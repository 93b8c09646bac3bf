package host

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestUnitsAreNotReloadedIfTheStateIsUnknown(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\necho \"$1\" >>\"$PATH/log\"\n"), 0o700))
	expect.Contains(t, new(Control).restartUnit(t.Context(), &Program{Name: "etcd"}, "etcd"), "systemctl reports no state for etcd")
	if ran, err := os.ReadFile(filepath.Join(dir, "log")); strings.TrimSpace(string(ran)) != "show" {
		t.Errorf("systemctl ran %q, want only show: %v", ran, err)
	}
}
