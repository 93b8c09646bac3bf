// Package cmdline gives a command what the user typed, as a [Call], and checks single values of flags. It also has what
// all commands take from the process: the log, the clock, and the child processes that this binary can be.
package cmdline

import (
	"context"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// A Call is what a command gets besides its options: how the user typed it, and where it prints, logs and asks.
type Call struct {
	Line
	console.Console
	Version  string // of etcdha
	DryRun   bool   // see [Call.Would]
	SpoolDir string // of --spool-dir; "" means the temporary directory

	Configured Configured
	Commands   map[string]Takes  // all of the program, by names such as "snapshot save"
	Note       func(line string) // prints a plain line on stderr, or logs it if the log is JSON; it has the level info
}

// Takes lists the groups of typed flags that are added to a command in a hint.
type Takes struct{ Config, Store, Connection, Login bool }

// SetCommands sets [Call.Commands].
func SetCommands(app *cli.App, commands map[string]Takes) { SetMetadata(app, commandsKey, commands) }

// SetMetadata sets a value for the calls of an app that does not run yet.
func SetMetadata(app *cli.App, key string, value any) {
	if app.Metadata == nil {
		app.Metadata = make(map[string]any)
	}
	app.Metadata[key] = value
}

// Configured is what the configuration means for the commands that a command prints.
type Configured struct {
	Store, Identity bool     // they need no flag for it
	Endpoints       []string // they need these, because they may lack the flags that have chosen the cluster
}

// SetConfigured sets [Call.Configured] of the command that runs.
func SetConfigured(c *cli.Context, configured Configured) { c.App.Metadata[configuredKey] = configured }

// DryRunFlag returns --dry-run for a command that calls [Call.Would].
func DryRunFlag() cli.Flag {
	return &cli.BoolFlag{Name: "dry-run", Usage: "only show what would be changed"}
}

// YesFlag returns --yes for a command that asks before it changes something.
func YesFlag(yes *bool) *cli.BoolFlag {
	return &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Destination: yes, Usage: "answer yes to confirmation prompts"}
}

// Would reports whether this is a dry run, and then says what the command would do next.
func (c *Call) Would(format string, args ...any) bool {
	if c.DryRun {
		console.Printf(c.Stdout, "Would "+format+". Nothing was changed.\n", args...)
	}
	return c.DryRun
}

// Action returns the action of a command: a function and the options that its flags set.
func Action[Options any](run func(context.Context, *Call, Options) error, o Options) cli.ActionFunc {
	return func(c *cli.Context) error { return run(c.Context, NewCall(c), o) }
}

// UrgentAction is [Action] for a part of a restore. It may use the disk space that other commands leave to etcd.
func UrgentAction[Options any](run func(context.Context, *Call, Options) error, o Options) cli.ActionFunc {
	return func(c *cli.Context) error { return run(diskspace.With(c.Context, diskspace.Urgent), NewCall(c), o) }
}

// NewCall returns the call of the command that the parser has found.
func NewCall(c *cli.Context) *Call {
	configured, _ := c.App.Metadata[configuredKey].(Configured)
	commands, _ := c.App.Metadata[commandsKey].(map[string]Takes)
	return &Call{
		Line: newLine(c), Console: newConsole(c), Version: c.App.Version, DryRun: c.Bool("dry-run"), SpoolDir: c.String("spool-dir"),
		Configured: configured, Commands: commands, Note: func(line string) { note(c, line) },
	}
}

// A Line is what the user typed.
type Line struct {
	Name  string              // the command, such as "etcdha snapshot save"
	Args  []string            // its arguments
	Typed map[string][]string // the values that each flag has on the command line, by the name of the flag
	set   []string            // the flags that are on the command line or have a variable

	Flags    []string        // all flags of the command
	switches map[string]bool // those without a value
}

func newLine(c *cli.Context) Line {
	l := Line{Name: c.Command.HelpName, Args: c.Args().Slice(), Typed: make(map[string][]string), switches: make(map[string]bool)}
	set := c.LocalFlagNames() // IsSet would search all flags for each flag
	for _, flag := range c.Command.Flags {
		name := flag.Names()[0]
		l.Flags = append(l.Flags, name)
		l.switches[name] = !TakesValue(flag)
		for _, alias := range flag.Names() {
			l.Typed[name] = append(l.Typed[name], Given(c, alias)...)
		}
		if slices.ContainsFunc(flag.Names(), func(alias string) bool { return slices.Contains(set, alias) }) {
			l.set = append(l.set, name)
		}
	}
	return l
}

// IsTyped reports whether one of the flags is on the command line. Variables do not count: they apply to
// every command, and the user may not think of them.
func (l *Line) IsTyped(flags ...string) bool {
	return slices.ContainsFunc(flags, func(flag string) bool { return len(l.Typed[flag]) > 0 })
}

// IsSet reports whether a flag is on the command line or has a variable. Options call it where the default
// has another meaning than the same value from the user.
func (l *Line) IsSet(flag string) bool { return slices.Contains(l.set, flag) }

// Repeat returns flags as they are on the command line, for a command to run next.
func (l *Line) Repeat(flags ...string) string {
	s := ""
	for _, flag := range flags {
		for _, value := range l.Typed[flag] {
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

// OneArg returns the only argument.
func (l *Line) OneArg(what string) (string, error) {
	if len(l.Args) != 1 || l.Args[0] == "" {
		return "", fail.WithHint(fail.Usagef("%s takes one argument: %s", l.Name, what), "%s --help", l.Name)
	}
	return l.Args[0], nil
}

// Given returns the values of a flag on the command line, by the name that was typed.
func Given(c *cli.Context, name string) []string {
	flags, _ := c.App.Metadata[GivenFlags].(map[string][]string)
	return flags[name]
}

// GivenFlags is the key of the typed flags in the metadata of an app. The parser does not distinguish them
// from variables.
const GivenFlags = "given"

const configuredKey, commandsKey = "configured", "commands"

func newConsole(c *cli.Context) console.Console {
	return console.Console{
		Stdin: c.App.Reader, Stdout: c.App.Writer, Stderr: c.App.ErrWriter, Log: NewLog(c), Now: Now,
		Bars: console.IsTerminal(os.Stderr) && !c.Bool("quiet") && !logsJSON(c), PlainLog: logsPlain(c),
	}
}

// Retyped returns the command line as it was typed.
func (c *Call) Retyped() string { return c.Name + c.Repeat(c.Flags...) }
