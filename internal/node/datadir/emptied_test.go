package datadir_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestIsEmptied(t *testing.T) {
	empty, used := t.TempDir(), t.TempDir()
	hidden, wal := filepath.Join(empty, "hidden"), datadir.In(used).WAL
	expect.NoError(t, os.MkdirAll(wal, 0o700))
	expect.NoError(t, os.WriteFile(filepath.Join(wal, "0-0.wal"), nil, 0o600))

	for dirs, want := range map[[2]string]bool{
		{empty, ""}: true, {used, empty}: true,
		{used, ""}: false, {empty, wal}: false, {hidden, ""}: false, {empty, hidden}: false, {"", ""}: false,
	} {
		if got := datadir.IsEmptied(dirs[0], dirs[1]); got != want {
			t.Errorf("%q: got %t", dirs, got)
		}
	}
}
