package command

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// Flags can be anywhere on the command line. The command decides which of them take a value.
func TestFlagsAnywhere(t *testing.T) {
	rounds.FullOnly(t)
	for line, want := range map[string]string{
		"snapshot save f.db --endpoints a,b":              "snapshot save --endpoints a,b f.db",
		"--endpoints a snapshot --store s save":           "snapshot save --endpoints a --store s",
		"--cluster prod snapshot list -w json":            "snapshot list --cluster prod -w json",
		"snapshot list --cluster prod":                    "snapshot list --cluster prod",
		"endpoint status --cluster -w table":              "endpoint status --cluster -w table",
		"endpoint --cluster status":                       "endpoint status --cluster",
		"endpoint --cluster --endpoints a health":         "endpoint health --cluster --endpoints a",
		"defrag --cluster --command-timeout 1m":           "defrag --cluster --command-timeout 1m",
		"restore f.db --data-dir d rehearse":              "restore --data-dir d f.db rehearse",
		"snapshot status -- -f.db":                        "snapshot status -- -f.db",
		"member add m4 --peer-urls https://10.0.0.4:2380": "member add --peer-urls https://10.0.0.4:2380 m4",
	} {
		a, err := splitArgs(newApp("test"), strings.Fields(line))
		if got := strings.Join(a.inOrder(), " "); err != nil || got != want {
			t.Errorf("%s is parsed as\n  %s (%v), want\n  %s", line, got, err, want)
		}
	}
}

// A shell runs the program when it completes a line. That runs no command, whatever is on the line.
func TestCompletionRunsNothing(t *testing.T) {
	for _, line := range []string{"look", "look s.db", "look s.db --store", "look s.db --store s --", "--store s look s.db -- x"} {
		app := &cli.App{EnableBashCompletion: true, Writer: io.Discard, Commands: []*cli.Command{{
			Name: "look", Flags: []cli.Flag{&cli.StringFlag{Name: "store"}},
			Action: func(*cli.Context) error { t.Errorf("%q runs the command", line); return nil },
		}}}
		if err := runApp(t.Context(), app, slices.Concat([]string{"etcdha"}, strings.Fields(line), []string{completionFlag})); err != nil {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestUnknownCommand(t *testing.T) {
	rounds.FullOnly(t)
	for line, want := range map[string]string{
		"snapshoot":                `unknown command "snapshoot"; did you mean etcdha snapshot? etcdha --help lists the commands`,
		"snapshoot save --store s": `unknown command "snapshoot"; did you mean etcdha snapshot? etcdha --help lists the commands`,
		"--endpoints a snapshot svae f.db": `unknown command "svae"; ` +
			`did you mean etcdha snapshot save? etcdha snapshot --help lists the commands`,
		"snapshot frobnicate --nonsense": `unknown command "frobnicate"; etcdha snapshot --help lists the commands`,
		"member -- lsit":                 `unknown command "lsit"; did you mean etcdha member list? etcdha member --help lists the commands`,
		"daemon chekc --config c.yaml": `unknown command "chekc"; ` +
			`did you mean etcdha daemon check? etcdha daemon --help lists the commands`,
		"--nonsense x snapshot list":           `unknown flag --nonsense; etcdha --help lists the commands`,
		"snapshot list --nonsense x":           `unknown flag --nonsense; etcdha snapshot list --help lists the flags`,
		"endpoint --store s status":            `unknown flag --store; etcdha endpoint --help lists the commands`,
		"help snapshoot":                       `unknown command "snapshoot"; did you mean etcdha snapshot? etcdha --help lists the commands`,
		"get /registry --prefix":               `unknown command "get"; did you mean etcdha snapshot get? etcdha --help lists the commands`,
		"restore rehearsal no-such-file --etc": `unknown flag --etc; did you mean --etcd-prefix? etcdha restore --help lists the flags`,
	} {
		err := runApp(t.Context(), newApp("test"), slices.Concat([]string{"etcdha"}, strings.Fields(line)))
		if !errors.Is(err, fail.ErrUsage) {
			t.Errorf("%s: %v is not a usage error", line, err)
			continue
		}
		if got := err.Error() + "; " + fail.Hint(err).Text; got != want {
			t.Errorf("%s:\n  %s, expected\n  %s", line, got, want)
		}
	}
}

func TestSecretsLeaveTheProcessList(t *testing.T) {
	for line, want := range map[string]string{
		"init --webhook https://h/t --store s":    "init --webhook xxxxxxxxxxx --store s",
		"init --webhook=https://h/t?a=b":          "init --webhook=xxxxxxxxxxxxxxx",
		"--ping-url https://h/t init":             "--ping-url xxxxxxxxxxx init",
		"init -ping-url=https://h/t":              "init -ping-url=xxxxxxxxxxx",
		"init --webhook-template slack --webhook": "init --webhook-template slack --webhook",
		"status --user root:pw --password=pw":     "status --user root:xx --password=xx",
	} {
		args := strings.Fields(strings.Clone(line)) // a literal is not writable
		if kept := strings.Join(HideSecrets(args), " "); kept != line {
			t.Errorf("the command gets %q, want %q", kept, line)
		}
		if got := strings.Join(args, " "); got != want {
			t.Errorf("ps shows %q, want %q", got, want)
		}
	}
}
