package initcmd

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestInitLeadsToTheStepsOfTheTutorial(t *testing.T) {
	command := regexp.MustCompile(`(?m)etcdha (member guard|init --hosts [\w,]+|status)$`)
	tutorial := command.FindAllString(read(t, "../../../../docs/tutorial.md"), -1)

	var screen strings.Builder
	s := &setup{initOptions: new(initOptions), out: &screen}
	s.warnOfGuard()
	s.printReminders(new(config.File))
	s.printStart([]string{"cp2", "cp3"}, false, true)
	s.printLastSteps(true)
	s.printLastSteps(false)

	steps := slices.Compact(command.FindAllString(screen.String(), -1))
	expect.Equal(t, "steps", steps, []string{"etcdha init --hosts cp2,cp3", string(guardMember), "etcdha status"})
	expect.Equal(t, "steps of the tutorial", tutorial, steps)
	expect.Contains(t, screen.String(), "  warn  guard           is missing")
}

func TestInitOnOneNodeLeadsToTheStepsOfTheGuides(t *testing.T) {
	const start = "etcdha init --hosts localhost"
	steps := func(isUp bool) []string {
		var screen strings.Builder
		(&setup{out: &screen}).printStart(nil, isUp, true)
		return regexp.MustCompile(`(?m)etcdha (init|member|status$).*`).FindAllString(screen.String(), -1)
	}

	expect.Equal(t, "before the service runs", steps(false), []string{start, string(guardMember)})
	expect.Equal(t, "once it runs", steps(true), []string{string(guardMember)})

	for _, page := range []string{"tutorial.md", "other-tools.md"} {
		expect.Contains(t, read(t, "../../../../docs/"+page), start)
	}
}

func TestAMissingGuardIsTheNextStep(t *testing.T) {
	for isUnguarded, want := range map[bool]string{true: string(guardMember), false: "etcdha status"} {
		var screen strings.Builder
		(&setup{out: &screen}).printLastSteps(isUnguarded)
		expect.Equal(t, "next", regexp.MustCompile(`(?m)^next .*`).FindAllString(screen.String(), -1), []string{"next  " + want})
	}
}
