// Package cmdline passes the parsed command line to a command as a [Call], and validates single flag values. It also
// provides the process-wide logger and clock, and the hidden commands that run this binary as a child process.
package cmdline

import (
	"context"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// A Call is one invocation of a command. It holds the typed command line, and the console for output and prompts.
type Call struct {
	Line
	console.Console
	Version  string // etcdha's version
	DryRun   bool   // see [Call.Would]
	SpoolDir string // value of --spool-dir; "" means the temporary directory

	Configured Configured
	Commands   map[string]Takes // all commands, by names such as "snapshot save"

	// Note prints a plain line to stderr at the info level. With a JSON log, it logs the line instead.
	Note func(line string)

	explain func(error) error // see [Call.ExplainWith]; may be nil
}

// ExplainWith sets a function that may improve the hint of the error with which the command ends.
func (c *Call) ExplainWith(explain func(error) error) { c.explain = explain }

// Explain passes a command's error through the function given to [Call.ExplainWith], if any.
func (c *Call) Explain(err error) error {
	if err == nil || c.explain == nil {
		return err
	}
	return c.explain(err)
}

// Takes says which groups of flags a command accepts. When a hint suggests the command, the hint repeats the flags that
// the user has typed from these groups.
type Takes struct{ Config, Store, Connection, Login bool }

// SetCommands sets [Call.Commands].
func SetCommands(app *cli.App, commands map[string]Takes) { SetMetadata(app, commandsKey, commands) }

// SetMetadata stores a value in an app's metadata, even before the app runs.
func SetMetadata(app *cli.App, key string, value any) {
	if app.Metadata == nil {
		app.Metadata = make(map[string]any)
	}
	app.Metadata[key] = value
}

// Configured records what the configuration file provides. It determines which flags etcdha must add when it suggests a
// next command to the user.
type Configured struct {
	// Store is true if the configuration file provides the store. Identity is true if it provides the private key.
	Store, Identity bool

	// Endpoints are set if --store or --cluster selected one of several configured clusters. A suggested next command may
	// not accept those flags, so it is given the cluster's endpoints instead.
	Endpoints []string
}

// SetConfigured sets [Call.Configured] for the running command.
func SetConfigured(c *cli.Context, configured Configured) { c.App.Metadata[configuredKey] = configured }

// DryRunFlag returns --dry-run for a command that calls [Call.Would].
func DryRunFlag() cli.Flag {
	return &cli.BoolFlag{Name: "dry-run", Usage: "only show what would be changed"}
}

// YesFlag returns --yes for a command that asks before it changes something.
func YesFlag(yes *bool) *cli.BoolFlag {
	return &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Destination: yes, Usage: "answer yes to confirmation prompts"}
}

// Would reports whether this is a dry run. If so, it prints what the command would do next.
func (c *Call) Would(format string, args ...any) bool {
	if c.DryRun {
		console.Printf(c.Stdout, "Would "+format+". Nothing was changed.\n", args...)
	}
	return c.DryRun
}

// Action adapts a command's function and its options struct to urfave/cli.
func Action[Options any](run func(context.Context, *Call, Options) error, o Options) cli.ActionFunc {
	return func(c *cli.Context) error {
		call := NewCall(c)
		return call.Explain(run(c.Context, call, o))
	}
}

// UrgentAction is like [Action], for a command that takes part in a restore. Such a command may use the disk space that
// other commands reserve for etcd.
func UrgentAction[Options any](run func(context.Context, *Call, Options) error, o Options) cli.ActionFunc {
	return Action(func(ctx context.Context, c *Call, o Options) error {
		return run(diskspace.With(ctx, diskspace.Urgent), c, o)
	}, o)
}

// NewCall returns the [Call] for a parsed command.
func NewCall(c *cli.Context) *Call {
	configured, _ := c.App.Metadata[configuredKey].(Configured)
	commands, _ := c.App.Metadata[commandsKey].(map[string]Takes)
	return &Call{
		Line: newLine(c), Console: newConsole(c), Version: c.App.Version, DryRun: c.Bool("dry-run"), SpoolDir: c.String("spool-dir"),
		Configured: configured, Commands: commands, Note: func(line string) { note(c, line) },
	}
}

// A Line is the command line as the user typed it.
type Line struct {
	Name  string              // the command, such as "etcdha snapshot save"
	Args  []string            // the positional arguments
	Typed map[string][]string // the values on the command line, by flag name
	set   []string            // the flags that are set on the command line or in the environment

	Flags    []string        // all flags of the command
	switches map[string]bool // the flags that take no value
}

func newLine(c *cli.Context) Line {
	l := Line{Name: c.Command.HelpName, Args: c.Args().Slice(), Typed: make(map[string][]string), switches: make(map[string]bool)}
	set := c.LocalFlagNames() // faster than calling c.IsSet for each flag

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

// IsTyped reports whether any of the flags is on the command line. Environment variables do not count, because they
// apply to every command, and the user may have forgotten them.
func (l *Line) IsTyped(flags ...string) bool {
	return slices.ContainsFunc(flags, func(flag string) bool { return len(l.Typed[flag]) > 0 })
}

// IsSet reports whether a flag is set on the command line or in the environment. It distinguishes a default from the
// same value given by the user.
func (l *Line) IsSet(flag string) bool { return slices.Contains(l.set, flag) }

// Repeat formats the given flags as the user typed them, for use in a suggested command.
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

// OneArg returns the only positional argument. Unless there is exactly one and it is not empty, OneArg returns a usage error
// that includes argDescription.
func (l *Line) OneArg(argDescription string) (string, error) {
	if len(l.Args) != 1 || l.Args[0] == "" {
		return "", fail.WithHint(fail.Usagef("%s takes one argument: %s", l.Name, argDescription), "%s", HelpOf(l.Name))
	}
	return l.Args[0], nil
}

// Given returns the values of a flag on the command line. The name must be the spelling that the user typed, not another
// alias of the flag.
func Given(c *cli.Context, name string) []string {
	flags, _ := c.App.Metadata[GivenFlags].(map[string][]string)
	return flags[name]
}

// GivenFlags is the metadata key for the flags on the command line. urfave/cli cannot tell them from environment variables.
const GivenFlags = "given"

const configuredKey, commandsKey = "configured", "commands"

func newConsole(c *cli.Context) console.Console {
	return console.Console{
		Stdin: c.App.Reader, Stdout: c.App.Writer, Stderr: c.App.ErrWriter, Log: NewLog(c), Now: Now,
		Bars: console.IsTerminal(os.Stderr) && !c.Bool("quiet") && !logsJSON(c), PlainLog: logsPlain(c),
	}
}

// Retyped returns the command line as it was typed.
func (c *Call) Retyped() advice.Command { return advice.Command(c.Name + c.Repeat(c.Flags...)) }
