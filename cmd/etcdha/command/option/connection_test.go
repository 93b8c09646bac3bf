package option

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The output is not a terminal. With a configuration file, the line that names the file is the only one.
func TestAMemberCommandHasOnePlainLineAboutItsConnection(t *testing.T) {
	const line = "Using etcd at https://127.0.0.1:2379"

	for isConfigured, want := range map[bool]string{false: line + "\n", true: ""} {
		list := &cli.Command{Name: "list", HelpName: "etcdha member list", Action: func(c *cli.Context) error {
			(&Connection{isConfigured: isConfigured}).announce(cmdline.NewCall(c), line)
			return nil
		}}
		member := &cli.Command{Name: "member", Subcommands: []*cli.Command{list}}

		var stderr strings.Builder
		app := &cli.App{HelpName: "etcdha", Commands: []*cli.Command{member}, ErrWriter: &stderr}
		expect.NoError(t, app.RunContext(t.Context(), []string{"etcdha", "member", "list"}))

		if stderr.String() != want {
			t.Errorf("configured=%t: printed %q, want %q", isConfigured, stderr.String(), want)
		}
	}
}
