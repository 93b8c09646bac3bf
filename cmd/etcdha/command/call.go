package command

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// A call is what a command gets besides its options: how the user typed it, and where it prints, logs and asks.
type call struct {
	commandLine
	console.Console
	version string // of etcdha
}

// action returns the action of a command: a function and the options that its flags set.
func action[Options any](run func(context.Context, *call, Options) error, o Options) cli.ActionFunc {
	return func(c *cli.Context) error { return run(c.Context, newCall(c), o) }
}

func newCall(c *cli.Context) *call {
	return &call{newCommandLine(c), newConsole(c), c.App.Version}
}

// A commandLine is what the user typed.
type commandLine struct {
	name  string              // the command, such as "etcdha snapshot save"
	args  []string            // its arguments
	typed map[string][]string // the values that each flag has on the command line, by the name of the flag
	set   []string            // the flags that are on the command line or have a variable

	flags    []string        // all flags of the command
	switches map[string]bool // those without a value
}

func newCommandLine(c *cli.Context) commandLine {
	l := commandLine{name: c.Command.HelpName, args: c.Args().Slice(), typed: make(map[string][]string), switches: make(map[string]bool)}
	for _, flag := range c.Command.Flags {
		name := flag.Names()[0]
		l.flags = append(l.flags, name)
		l.switches[name] = !takesValue(flag)
		for _, alias := range flag.Names() {
			l.typed[name] = append(l.typed[name], given(c, alias)...)
		}
		if c.IsSet(name) {
			l.set = append(l.set, name)
		}
	}
	return l
}

// isTyped reports whether one of the flags is on the command line. Variables do not count: they apply to
// every command, and the user may not think of them.
func (l *commandLine) isTyped(flags ...string) bool {
	return slices.ContainsFunc(flags, func(flag string) bool { return len(l.typed[flag]) > 0 })
}

// isSet reports whether a flag is on the command line or has a variable. Options call it where the default
// has another meaning than the same value from the user.
func (l *commandLine) isSet(flag string) bool { return slices.Contains(l.set, flag) }

// repeat returns flags as they are on the command line, for a command to type next.
func (l *commandLine) repeat(flags ...string) string {
	s := ""
	for _, flag := range flags {
		for _, value := range l.typed[flag] {
			switch {
			case !l.switches[flag]:
				s += " --" + flag + " " + text.Quote(value)
			case value == "true":
				s += " --" + flag
			default:
				s += " --" + flag + "=" + value
			}
		}
	}
	return s
}

// oneArg returns the only argument.
func (l *commandLine) oneArg(what string) (string, error) {
	if len(l.args) != 1 || l.args[0] == "" {
		return "", fail.WithHint(fail.Usagef("%s takes one argument: %s", l.name, what), "%s --help", l.name)
	}
	return l.args[0], nil
}

func (l *commandLine) noArgs() error {
	if len(l.args) > 0 {
		return fail.Usagef("%s takes no argument", l.name)
	}
	return nil
}

// given returns the values of a flag on the command line, by the name that was typed.
func given(c *cli.Context, name string) []string {
	flags, _ := c.App.Metadata[givenFlags].(map[string][]string)
	return flags[name]
}

// givenFlags is the key of the typed flags in the metadata of an app. The parser does not distinguish them
// from variables.
const givenFlags = "given"

// Checks of one value. They are the Action of a flag, which runs before the command if the flag is set.

// notEmpty refuses an empty value, such as that of an unset variable of the shell. With it, the command would
// do something else than the user wants.
func notEmpty(flag string) func(*cli.Context, string) error {
	return func(_ *cli.Context, value string) error { return refuseEmpty(flag, value) }
}

// noneEmpty is [notEmpty] for a flag that may be repeated.
func noneEmpty(flag string) func(*cli.Context, []string) error {
	return func(_ *cli.Context, values []string) error { return refuseEmpty(flag, values...) }
}

func refuseEmpty(flag string, values ...string) error {
	if slices.ContainsFunc(values, empty) {
		return fail.WithHint(fail.Usagef("--%s: its value is empty", flag), "omit the flag if you do not need it")
	}
	return nil
}

func empty(value string) bool { return strings.TrimSpace(value) == "" }

// oneOf refuses other values than these.
func oneOf(flag string, values ...string) func(*cli.Context, string) error {
	return func(_ *cli.Context, value string) error {
		if slices.Contains(values, value) {
			return nil
		}
		last := len(values) - 1
		return fail.Usagef("--%s %q: %s or %s", flag, value, strings.Join(values[:last], ", "), values[last])
	}
}

// positive refuses a time of 0 and less.
func positive(flag string) func(*cli.Context, time.Duration) error {
	return func(_ *cli.Context, value time.Duration) error {
		if value <= 0 {
			return fail.Usagef("--%s %s: a time such as 5m is needed", flag, value)
		}
		return nil
	}
}

// stringsOf returns the values of comma-separated lists, without the spaces with which people type and paste them.
func stringsOf(lists ...string) []string {
	var all []string
	for _, list := range lists {
		for value := range strings.SplitSeq(list, ",") {
			if value = strings.TrimSpace(value); value != "" {
				all = append(all, value)
			}
		}
	}
	return all
}

func newConsole(c *cli.Context) console.Console {
	return console.Console{Stdin: c.App.Reader, Stdout: c.App.Writer, Stderr: c.App.ErrWriter, Log: newLog(c), Now: now, Bars: console.IsTerminal(os.Stderr) && !c.Bool("quiet") && !logsJSON(c)}
}
