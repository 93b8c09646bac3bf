package initcmd

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestInitLeadsToTheStepsOfTheTutorial(t *testing.T) {
	tutorial := read(t, "../../../../docs/tutorial.md")
	command := regexp.MustCompile(`etcdha (member|init) .*`)

	for hosts, others := range map[string][]string{"localhost": nil, "cp2,cp3": {"cp2", "cp3"}} {
		var screen strings.Builder
		s := &setup{initOptions: new(initOptions), out: &screen}
		s.warnOfGuard()
		s.printReminders(new(config.File), true)
		s.printStart(others, false)

		steps := command.FindAllString(screen.String(), -1)
		equal(t, "steps", steps, []string{"etcdha member guard", "etcdha init --hosts " + hosts})
		expect.Contains(t, tutorial, steps...)
		expect.Contains(t, screen.String(), "  warn  guard           is missing")
	}
}
