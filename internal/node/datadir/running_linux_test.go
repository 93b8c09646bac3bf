package datadir_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/node/datadir"
)

// The files of a member are found while a process has them open.
func TestRunning(t *testing.T) {
	dir := newDataDir(t)
	want := datadir.In(dir)
	logs, err := filepath.Glob(filepath.Join(want.WAL, "*.wal"))
	if err != nil {
		t.Fatal(err)
	}

	cmd := exec.Command("cat") // until its input ends
	for _, name := range append(logs, want.DB) {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		cmd.ExtraFiles = append(cmd.ExtraFiles, f)
	}
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range cmd.ExtraFiles {
		_ = f.Close()
	}

	if !found(want) {
		t.Errorf("%s is not among the files of running processes", dir)
	}

	_ = input.Close()
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if found(want) {
		t.Errorf("%s is found after its process has ended", dir)
	}
}

// found reports whether a running process has the files open.
func found(want datadir.Files) bool {
	wanted, err := os.Stat(want.DB)
	for _, files := range datadir.Running() {
		db, dbErr := os.Stat(files.DB)
		if owner, ownerErr := files.Owner(); err == nil && dbErr == nil && os.SameFile(db, wanted) && ownerErr == nil && owner.Member == 0xbeef {
			return true
		}
	}
	return false
}
