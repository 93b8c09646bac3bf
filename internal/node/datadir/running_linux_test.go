package datadir_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The files of a member are found while a process has them open.
func TestRunning(t *testing.T) {
	dir := newDataDir(t)
	want := datadir.In(dir)
	_, stop := holdOpen(t, want)

	if !found(want) {
		t.Errorf("%s is not among the files of running processes", dir)
	}

	stop()
	if found(want) {
		t.Errorf("%s is found after its process has ended", dir)
	}
}

// holdOpen starts a process that has the files of a member open. It runs until stop is called or the test ends.
func holdOpen(t *testing.T, files datadir.Files) (pid int, stop func()) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(files.WAL, "*.wal"))
	expect.NoError(t, err)

	cmd := exec.Command("cat") // until its input ends
	for _, name := range append(logs, files.DB) {
		f, err := os.Open(name)
		expect.NoError(t, err)
		defer f.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, f)
	}
	input, err := cmd.StdinPipe()
	expect.NoError(t, err)
	expect.NoError(t, cmd.Start())

	stop = sync.OnceFunc(func() {
		expect.NoError(t, input.Close())
		expect.NoError(t, cmd.Wait())
	})
	t.Cleanup(stop)
	return cmd.Process.Pid, stop
}

// found reports whether a running process has the files open.
func found(want datadir.Files) bool {
	wanted, err := os.Stat(want.DB)
	for _, files := range datadir.Running() {
		db, dbErr := os.Stat(files.DB)
		isWantedDB := err == nil && dbErr == nil && os.SameFile(db, wanted)
		if owner, err := files.Owner(); isWantedDB && err == nil && owner.Member == 0xbeef {
			return true
		}
	}
	return false
}

// The paths that Running has returned lead nowhere once etcd has renamed its new WAL directory.
func TestProcessOwnerAfterTheWALWasRenamed(t *testing.T) {
	files := datadir.In(newDataDir(t))
	final := files.WAL
	files.WAL += ".tmp"
	expect.NoError(t, os.Rename(final, files.WAL))
	pid, stop := holdOpen(t, files)

	running := datadir.Running()
	i := slices.IndexFunc(running, func(f datadir.Files) bool { return f.PID == pid })
	if i < 0 {
		t.Fatalf("process %d is not among %v", pid, running)
	}
	expect.NoError(t, os.Rename(files.WAL, final))

	owner, err := running[i].ProcessOwner()
	expect.NoError(t, err)
	expect.Equal(t, "ids", owner, datadir.Owner{Member: 0xbeef, Cluster: 1})

	stop()
	_, err = running[i].ProcessOwner()
	expect.Contains(t, err, "has no readable WAL file open")
}
