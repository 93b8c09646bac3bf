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

// refusal returns the message and the hint of a usage error.
func refusal(t *testing.T, line string, err error) string {
	t.Helper()
	if !errors.Is(err, fail.ErrUsage) {
		t.Fatalf("%s: got %v, want a usage error", line, err)
	}
	return err.Error() + "; " + fail.Hint(err).Text
}

func TestMistypedFlags(t *testing.T) {
	for line, want := range map[string]string{
		"snapshot save --stroe s":                 "unknown flag --stroe; did you mean --store? etcdha snapshot save --help lists the flags",
		"snapshot save --endpoint=a":              "mean --endpoints?",
		"snapshot save --ca-cert c":               "mean --cacert?",
		"snapshot save --encrypt k":               "mean --encrypt-to?",
		"snapshot save --region eu":               "mean --s3-region?",
		"snapshot list -r s":                      "unknown flag -r; did you mean --store?",
		"snapshot list --json":                    "mean --write-out?",
		"snapshot prune -y":                       "mean --apply?",
		"restore f.db --Data_Dir d":               "mean --data-dir?",
		"restore f.db --revision 7":               "mean --rev?",
		"restore f.db --peer-urls u":              "mean --initial-advertise-peer-urls?",
		"recover --dryrun":                        "mean --dry-run?",
		"member remove m1 --yse":                  "mean --yes?",
		"member join --timeout 1m":                "mean --wait?",
		"apiserver follow --perod 1s":             "mean --interval?",
		"daemon --config-file f":                  "mean --config?",
		"--cacert c --endpoint a member list":     "unknown flag --endpoint; did you mean --endpoints?",
		"member list --pasword=hunter2":           "unknown flag --pasword; did you mean --password?",
		"restore f.db --drill":                    "unknown flag --drill; etcdha restore --help",
		"snapshot --store s":                      "etcdha snapshot needs a command",
		"snapshot save f.db --store":              "--store needs a value",
		"daemon --once -o json":                   "--once needs a value",
		"restore salvage /var/lib/etcd -o new.db": "to write a file, use --out FILE",
	} {
		if got := refusal(t, line, runNothing(t, strings.Fields("etcdha "+line))); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

// withoutActions returns an app that cannot change this host if a check is missing. Only the excepted commands keep their actions.
func withoutActions(except []string) *cli.App {
	all := commands()
	eachPath(all, nil, func(path []string, c *cli.Command) {
		if !slices.Contains(except, strings.Join(path, " ")) {
			c.Action = func(*cli.Context) error { return errors.New("the command would have run") }
		}
	})
	return newAppWith("", all)
}

func TestEveryCommandRefusesAStrayArgument(t *testing.T) {
	rounds.FullOnly(t)
	// Each of these checks every argument of its list itself, so it gets a dry run.
	lists := []string{
		"restore", "snapshot restore", "restore salvage", "host stop", "host start", "host restart", "member add", "member remove",
	}
	eachPath(newApp("").Commands, nil, func(path []string, c *cli.Command) {
		line := strings.Join(path, " ")
		want := line + " takes no argument"
		switch {
		case line == "member restart": // only a cluster knows the names
			return
		case slices.Contains(lists, line):
			line, want = line+" --dry-run stray stray", ""
		case c.ArgsUsage != "":
			want = line + " takes at most"
			line += strings.Repeat(" x", len(strings.Fields(c.ArgsUsage)))
		case len(c.Subcommands) > 0:
			want = `unknown command "stray"`
		}
		for _, stray := range []string{" stray", " -- stray"} {
			app := withoutActions(lists)
			app.Writer, app.ErrWriter = io.Discard, io.Discard
			if got := refusal(t, line, runApp(t.Context(), app, strings.Fields("etcdha "+line+stray))); !strings.Contains(got, want) {
				t.Errorf("%s%s: got %q, want %q", line, stray, got, want)
			}
		}
	})
}

// A name that is an alias in one command is not the name of a flag in another one. -o and -y work wherever their flags do.
func TestOneNameForEachFlag(t *testing.T) {
	shown := make(map[string]string) // by each accepted name
	short := map[string]string{"write-out": "o", "yes": "y"}
	eachPath(newApp("").Commands, nil, func(path []string, c *cli.Command) {
		for _, f := range c.VisibleFlags() {
			first := f.Names()[0]
			if letter, ok := short[first]; ok && !slices.Contains(f.Names(), letter) {
				t.Errorf("%s: --%s lacks -%s", path, first, letter)
			}
			for _, name := range f.Names() {
				if other, ok := shown[name]; ok && other != first {
					t.Errorf("%s: --%s means --%s, but elsewhere --%s", path, name, first, other)
				}
				shown[name] = first
			}
		}
	})
}

func TestHelpHidesOldSpellings(t *testing.T) {
	for page, flags := range map[string]struct{ shown, old string }{
		"apiserver follow": {"--interval", "--period"},
		"apiserver rewire": {"--wait", "--timeout"},
		"restore rehearse": {"--encryption-config", "--encryption-provider-config"},
		"s3":               {"--s3-rate-limit", "--rate-limit"},
	} {
		if help := run(t, "help "+page); !strings.Contains(help, flags.shown) || strings.Contains(help, flags.old) {
			t.Errorf("want %s without %s:\n%s", flags.shown, flags.old, help)
		}
	}
}

func TestUnquotedSchedule(t *testing.T) {
	const line = "etcdha cronjob manifest --schedule 0 * * * *"
	if got := refusal(t, line, runApp(t.Context(), withoutActions(nil), strings.Fields(line))); !strings.Contains(got, "in quotes") {
		t.Errorf("got %q, want a hint about quotes", got)
	}
}
