package diskspace_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
)

func TestRoomIsCheckedBefore(t *testing.T) {
	dir := t.TempDir()
	if err := diskspace.Check(t.Context(), dir, 1, "elsewhere"); err != nil {
		t.Errorf("a byte: %v", err)
	}
	err := diskspace.Check(t.Context(), dir, 1<<60, "elsewhere")
	if err == nil || !strings.Contains(err.Error(), "no room in "+dir+": ") || !strings.Contains(err.Error(), fmt.Sprintf("%d MiB are needed", 1<<40+1)) {
		t.Errorf("an exabyte: %v", err)
	}
	if hint := fail.Hint(err); hint != "elsewhere" {
		t.Errorf("hint %q", hint)
	}
	err = diskspace.Check(t.Context(), dir+"/missing", 1, "elsewhere")
	if err == nil || !strings.Contains(err.Error(), "/missing: no such file or directory") || !strings.Contains(fail.Hint(err), "create it") {
		t.Errorf("a missing directory: %v, hint %q", err, fail.Hint(err))
	}
}
