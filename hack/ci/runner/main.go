// Command runner runs the tests of a target of make, as package suite plans them. It keeps the events of go test -json in bin/events,
// and reports on them. Its working directory is the checkout.
//
//	runner [FLAG...] run TARGET   run the tests, and print what go test would print without -json
//	runner slowest FILE...        list the twenty slowest tests
//	runner failed FILE...         print the last message of each failed test, and the lines around it
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcdha/etcdha/hack/ci/suite"
)

var (
	story        = flag.String("story", "", "run only the stories on hosts that match this regular expression")
	versions     = flag.String("versions", "", "the versions of Kubernetes for test-versions, with spaces between them")
	soak         = flag.String("soak", "", "the duration of a soak")
	showCommands = flag.Bool("v", false, "show the commands")
)

func main() {
	flag.Parse()
	if err := dispatch(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func dispatch(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "run":
		o := suite.Options{Story: *story, Versions: strings.Fields(*versions), Soak: *soak, Seed: time.Now().Unix()}
		steps, err := suite.Plan(os.DirFS("."), args[1], o)
		if err != nil {
			return err
		}
		return target{name: args[1], showCommands: *showCommands, out: os.Stdout}.runAll(steps)
	case len(args) > 1 && args[0] == "slowest":
		return slowest(os.Stdout, args[1:])
	case len(args) > 1 && args[0] == "failed":
		return failed(os.Stdout, args[1:])
	}
	return errors.New("usage: runner run TARGET | slowest FILE... | failed FILE... (see go doc)")
}
