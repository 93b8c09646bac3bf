package cmdline

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestGuidedCommandsLogSentencesWithoutATerminal(t *testing.T) {
	for name, wantsPlain := range map[string]bool{"init": true, "recover": true, "member": true, "daemon": false} {
		command := &cli.Command{Name: name, HelpName: "etcdha " + name, Action: func(c *cli.Context) error {
			NewLog(c).Warn("the store is a directory")
			return nil
		}}

		var stderr strings.Builder
		app := &cli.App{Commands: []*cli.Command{command}, ErrWriter: &stderr}
		expect.NoError(t, app.RunContext(t.Context(), []string{"etcdha", name}))

		if isPlain := stderr.String() == "warning: the store is a directory\n"; isPlain != wantsPlain {
			t.Errorf("%s logs %q", name, stderr.String())
		}
	}
}
