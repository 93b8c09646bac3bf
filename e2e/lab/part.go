//go:build linux

package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// partFlag is the first argument of a process that is part of a lab.
const partFlag = "--part-of-lab"

// part returns the command line of a part of the lab in dir.
func part(dir, name string, args ...string) []string {
	return append([]string{filepath.Join(dir, "self"), partFlag, dir, name}, args...)
}

// RunPart reports whether a lab has started this process as one of its parts, and if so runs that part. The caller must then exit.
func RunPart() (bool, error) {
	if len(os.Args) < 4 || os.Args[1] != partFlag {
		return false, nil
	}
	dir, name, args := os.Args[2], os.Args[3], os.Args[4:]
	switch {
	case name == "keeper":
		return true, runKeeper(dir)
	case name == "switch" && os.Getpid() == 1:
		return true, runSwitch(dir)
	case name == "boot" && os.Getpid() == 1 && len(args) == 5:
		return true, boot{dir: dir, name: args[0], switchPID: args[1], pause: args[2], version: args[3], address: args[4]}.run()
	}
	return true, fmt.Errorf("invalid part of a lab: %q", os.Args[3:])
}

// announce prints the id by which the machine knows this process. /proc must still be the machine's.
func announce() error {
	pid, err := os.Readlink("/proc/self")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(os.Stdout, pid)
	return err
}

// run runs a program with the given input. The error includes its output.
func run(input, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return nil
}
