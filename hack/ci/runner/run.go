package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/hack/ci/suite"
)

// A target is one run of a target of make.
type target struct {
	name         string
	showCommands bool
	out          io.Writer
}

// events returns the file for the events of a job.
func (t target) events(job string) string { return "bin/events/" + t.name + "." + job + ".json" }

// runAll goes on after a failure, so that one run shows all of them.
func (t target) runAll(steps []suite.Step) error {
	var errs []error
	for _, step := range steps {
		errs = append(errs, t.runStep(step))
	}
	if t.name == "test" {
		files, _ := filepath.Glob(t.events("*")) // the pattern is valid
		errs = append(errs, omitted(t.out, files))
	}
	return errors.Join(errs...)
}

func (t target) runStep(step suite.Step) error {
	if step.Compile.Command != nil {
		t.say("compile", step.Title)
		t.show(step.Compile)
		if err := process(step.Compile).Run(); err != nil {
			return fmt.Errorf("compile %s: %w", step.Title, err)
		}
	}
	t.say("test", step.Title)
	return schedule(step, func(job suite.Job) error {
		t.show(job)
		if err := run(t.out, t.events(job.Name), job); err != nil {
			return fmt.Errorf("failed: %s of make %s: %w", job.Name, t.name, err)
		}
		return nil
	})
}

// say announces a step as the Makefile does.
func (t target) say(verb, what string) { fmt.Fprintf(t.out, "  %-9s %s\n", verb, what) }

func (t target) show(job suite.Job) {
	if t.showCommands {
		fmt.Fprintln(t.out, strings.Join(slices.Concat(job.Env, job.Command), " "))
	}
}

func process(job suite.Job) *exec.Cmd {
	cmd := exec.Command(job.Command[0], job.Command[1:]...)
	cmd.Dir, cmd.Stderr = job.Dir, os.Stderr
	cmd.Env = append(cmd.Environ(), job.Env...)
	return cmd
}

// run runs go test -json, and copies its events to a file. It prints each package when it ends, or with -v each line at once.
func run(w io.Writer, name string, job suite.Job) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer file.Close()
	cmd := process(job)
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	verbose := slices.Contains(job.Command, "-v")
	err = read(io.TeeReader(events, file), func(e event) {
		if verbose || e.Package == "" { // errors of the compiler have no package
			fmt.Fprint(w, e.Output)
		}
	}, func(s *testRun) {
		if !verbose {
			fmt.Fprint(w, s) // in one write, because another job may share w
		}
	})
	if err != nil {
		_, _ = cmd.Process.Kill(), cmd.Wait()
		return err
	}
	return errors.Join(cmd.Wait(), file.Close())
}
