// Package suite says which tests each target of the Makefile runs, with which limits, and how many at once. Command runner executes
// these plans. The Makefile only builds the programs that the tests need.
package suite

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Options has the variables of make that select tests.
type Options struct {
	Story    string   // a regular expression for the names of stories on real nodes
	Versions []string // of Kubernetes, for test-versions
	Soak     string   // the duration of a soak, such as 2h
	Seed     int64    // for test-chaos and soak
}

// A Step is a set of jobs that may share the machine. The steps of a target run one after the other.
type Step struct {
	Title string
	// Compile runs first, because tests have limits in real time. It may have no command.
	Compile Job
	// Jobs start in this order.
	Jobs []Job
	// Width is the number of jobs that run at once.
	Width int
}

// A Job is one process. A job of tests prints the events of go test -json.
type Job struct {
	Name    string // unique within a target
	Dir     string // relative to the checkout
	Env     []string
	Command []string
}

// Plan returns the steps of a target. checkout has the sources, from which the tests are listed.
func Plan(checkout fs.FS, target string, o Options) ([]Step, error) {
	plan, ok := targets[target]
	if !ok {
		return nil, fmt.Errorf("unknown target %q", target)
	}
	s, err := readSources(checkout, o)
	if err != nil {
		return nil, err
	}
	steps := slices.DeleteFunc(plan(s), func(step Step) bool { return len(step.Jobs) == 0 })
	if len(steps) == 0 {
		return nil, fmt.Errorf("no story matches %s", o.Story)
	}
	return steps, nil
}

// hurry is for compilers and unit tests, which end soon: with more memory, they need a tenth less time.
const hurry = "GOGC=400"

// command splits a line at spaces. As in a shell, it may begin with variables.
func command(name, line string, more ...string) Job {
	words := strings.Fields(line)
	first := slices.IndexFunc(words, func(word string) bool { return !strings.Contains(word, "=") })
	return Job{Name: name, Env: words[:first:first], Command: append(words[first:], more...)}
}

// goTest does not vet, because make check does.
const goTest = " go test -json -vet=off -ldflags=-s "

// compile leaves errors to go test. It does not link: Go keeps no test binaries, so that would double the work.
func compile(packages []string) Job {
	return command("", hurry+" go list -e -test -export", packages...)
}

// alone returns a step with one job.
func alone(title string, j Job) Step { return Step{Title: title, Jobs: []Job{j}, Width: 1} }

// inOrder moves the names that are in first to the front.
func inOrder(names, first []string) []string {
	return append(only(first, names), without(names, first)...)
}

func only(names, wanted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(wanted, name) })
}

func without(names, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(unwanted, name) })
}
