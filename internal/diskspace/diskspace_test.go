package diskspace_test

import (
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestCheckReportsMissingSpaceOrDirectory(t *testing.T) {
	dir := t.TempDir()
	if err := diskspace.Check(t.Context(), dir, 1, "elsewhere"); err != nil {
		t.Errorf("a byte: %v", err)
	}
	err := diskspace.Check(t.Context(), dir, 1<<60, "elsewhere")
	expect.Contains(t, err, "no room in "+dir+": ", fmt.Sprintf("%d MiB are needed", 1<<40+1))
	if hint := fail.Hint(err).Text; hint != "elsewhere" {
		t.Errorf("hint %q", hint)
	}
	err = diskspace.Check(t.Context(), dir+"/missing", 1, "elsewhere")
	expect.Contains(t, err, "/missing: no such file or directory")
	expect.Contains(t, fail.Hint(err), "create it")
}
