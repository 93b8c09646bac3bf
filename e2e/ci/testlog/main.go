// Command testlog keeps the events of go test -json in files, and reports on them. The Makefile runs all tests through it.
//
//	testlog run FILE go test -json ...   run the command, and print what it would print without -json
//	testlog slowest FILE...              list the twenty slowest tests
//	testlog failed FILE...               print the last message of each failed test, and the lines around it
//	testlog omitted FILE...              list what skipped tests need
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

func main() {
	os.Exit(exitCode(dispatch(os.Args[1:])))
}

// exitCode returns the exit code of go test. It prints any other error.
func exitCode(err error) int {
	if err == nil {
		return 0
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode()
	}
	fmt.Fprintln(os.Stderr, "testlog:", err)
	return 1
}

func dispatch(args []string) error {
	switch {
	case len(args) > 2 && args[0] == "run":
		return run(os.Stdout, args[1], args[2:])
	case len(args) > 1 && args[0] == "slowest":
		return slowest(os.Stdout, args[1:])
	case len(args) > 1 && args[0] == "failed":
		return failed(os.Stdout, args[1:])
	case len(args) > 1 && args[0] == "omitted":
		return omitted(os.Stdout, args[1:])
	}
	return errors.New("usage: testlog run FILE COMMAND... | slowest FILE... | failed FILE... | omitted FILE... (see go doc)")
}

// run runs go test -json, and copies its events to a file. It prints each package when it ends, or with -v each line at once.
func run(w io.Writer, name string, command []string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer file.Close()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	verbose := slices.Contains(command, "-v")
	err = read(io.TeeReader(events, file), func(e event) {
		if verbose || e.Package == "" { // errors of the compiler have no package
			fmt.Fprint(w, e.Output)
		}
	}, func(s *suite) {
		if !verbose {
			fmt.Fprint(w, s) // in one write, because another testlog may share w
		}
	})
	if err != nil {
		_, _ = cmd.Process.Kill(), cmd.Wait()
		return err
	}
	return errors.Join(cmd.Wait(), file.Close())
}
