package host

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestAReplacedProgramIsNoticed(t *testing.T) {
	sleep, err := exec.LookPath("sleep")
	expect.NoError(t, err)
	program := filepath.Join(t.TempDir(), "sleep")
	expect.NoError(t, exec.CommandContext(t.Context(), "cp", sleep, program).Run())

	process := exec.CommandContext(t.Context(), program, "600")
	expect.NoError(t, process.Start())
	t.Cleanup(func() { _ = process.Wait() }) // the end of the test kills it
	pid := strconv.Itoa(process.Process.Pid)

	if hasReplacedProgram(pid, program) {
		t.Error("the program counts as replaced before the upgrade")
	}

	expect.NoError(t, os.Rename(program, program+".old"))
	expect.NoError(t, os.WriteFile(program, nil, 0o700))
	if !hasReplacedProgram(pid, program) {
		t.Error("the program does not count as replaced after the upgrade")
	}
}
