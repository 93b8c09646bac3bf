package command

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// This file checks and reorders the command line and the environment before urfave/cli parses them.

// arguments are the parts of a command line.
type arguments struct {
	path  []string            // the command and its subcommands
	flags []string            // the flags, each followed by its value
	rest  []string            // the positional arguments
	given map[string][]string // the values of each flag
	known map[string]bool     // the flags of the command
	help  *cli.Command        // the command or topic to explain, or nil

	command    *cli.Command // the last command in path
	lacksValue string       // name of a flag at the end of the line whose value is missing
}

// splitArgs splits a command line into commands, flags and arguments. Flags may appear anywhere, as with etcdctl. "help
// COMMAND" is treated as --help.
func splitArgs(app *cli.App, args []string) (arguments, error) {
	current := &cli.Command{
		Name:        app.Name,
		HelpName:    app.Name,
		Usage:       app.Usage,
		UsageText:   app.UsageText,
		Subcommands: app.Commands,
		Action:      cmdline.Group,
	}
	if len(args) > 0 && args[0] == "help" {
		current.Subcommands = slices.Concat(current.Subcommands, helpTopics())
		args = append(args[1:len(args):len(args)], "--help")
	}

	flags := cmdline.FlagsBelow(current)
	allKnown := true
	a := arguments{given: make(map[string][]string)}
	help := false
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			a.rest = append(a.rest, args[i+1:]...)
			break
		}
		if asksForHelp(arg) {
			help = true
			continue
		}

		if len(arg) > 1 && arg[0] == '-' {
			arg = separateValue(arg, flags)
			a.flags = append(a.flags, arg)
			name, value, inline := strings.Cut(strings.TrimLeft(arg, "-"), "=")
			takesValue, known := flags[name]
			allKnown = allKnown && known
			switch {
			case inline:
			case !takesValue:
				value = "true"
			case i+1 < len(args) && !asksForHelp(args[i+1]):
				i++
				value = args[i]
				a.flags = append(a.flags, value)
			default:
				a.lacksValue = name
			}
			a.given[name] = append(a.given[name], value)
			continue
		}

		if c := find(current.Subcommands, arg); c != nil && len(a.rest) == 0 {
			a.path = append(a.path, arg)
			current = c
			flags = cmdline.FlagsBelow(c)
			continue
		}

		// After an unknown flag, arg may be the value of that flag.
		needsSubcommand := len(current.Subcommands) > 0 && current.ArgsUsage == ""
		if len(a.rest) == 0 && allKnown && needsSubcommand {
			return a, a.unknownCommand(app, current, arg)
		}
		a.rest = append(a.rest, arg)
	}

	// Copy the command before setting its HelpName. If the original were changed, urfave/cli would prepend the names of the
	// parent commands a second time.
	current = new(*current)
	a.known = flags
	a.command = current
	current.HelpName = cmp.Or(current.HelpName, app.Name+" "+strings.Join(a.path, " "))

	isGroup := len(current.Flags) == 0 && len(current.Subcommands) > 0
	if help || isGroup && len(a.flags)+len(a.rest) == 0 {
		a.help = current
	}
	return a, nil
}

// unknownCommand returns the error for a word that is not a subcommand. The real cause may be a missing flag value: in
// "--once -o json", --once consumes -o.
func (a arguments) unknownCommand(app *cli.App, at *cli.Command, word string) error {
	path := strings.Join(append([]string{app.Name}, a.path...), " ")
	flags := cmdline.FlagsBelow(at)
	isFlag := func(value string) bool { return strings.HasPrefix(value, "-") && flags[strings.TrimLeft(value, "-")] }

	for _, name := range slices.Sorted(maps.Keys(a.given)) {
		if slices.ContainsFunc(a.given[name], isFlag) {
			return missingValue(path, name)
		}
	}
	return cmdline.UnknownCommand(app, path, at.Subcommands, word)
}

func missingValue(command, flag string) error {
	return fail.WithHint(fail.Usagef("%s needs a value", cmdline.Dashed(flag)), "%s", cmdline.HelpOf(command))
}

// checkFlags refuses unknown flags and flags without a value. urfave/cli would take the next argument as the missing value.
func (a arguments) checkFlags() error {
	names := slices.Sorted(maps.Keys(a.given))

	// First report any flag that neither the command nor its subcommands know. Because of an unknown flag, the parser may
	// have missed the name of a subcommand. The remaining flags could then look wrong only because they belong to that
	// subcommand.
	for _, name := range names {
		if _, ok := a.known[name]; !ok {
			return cmdline.UnknownFlag(a.command, name)
		}
	}

	own := cmdline.FlagsBelow(&cli.Command{Flags: a.command.Flags})
	for _, name := range names {
		if _, ok := own[name]; !ok {
			return cmdline.UnknownFlag(a.command, name)
		}
	}

	if own[a.lacksValue] {
		return missingValue(a.command.HelpName, a.lacksValue)
	}
	return a.checkDurations()
}

// checkDurations refuses an invalid duration with a helpful message. urfave/cli would only say "parse error".
func (a arguments) checkDurations() error {
	for _, f := range a.command.Flags {
		_, isDuration := f.(*cli.DurationFlag)
		for _, value := range a.given[f.Names()[0]] {
			if _, err := time.ParseDuration(value); isDuration && err != nil {
				return fail.WithHint(fail.Usagef("--%s: invalid duration %q", f.Names()[0], value), "give a number and a unit, such as 30s, 5m or 1h")
			}
		}
	}
	return nil
}

// limitArgs wraps an action so that it refuses extra arguments. The limit is the number of words in the command's
// ArgsUsage, unless ArgsUsage contains "...". The error does not quote the extra argument, which may be a password.
func limitArgs(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		name := c.Command.HelpName
		usage := c.Command.ArgsUsage
		limit := len(strings.Fields(usage))
		switch {
		case c.NArg() <= limit, strings.Contains(usage, "..."):
			return action(c)
		case limit > 0:
			err := fail.Usagef("%s takes at most %s, got %d", name, english.Plural(limit, "argument", ""), c.NArg())
			return fail.WithHint(err, "the arguments are %s; see %s", usage, cmdline.HelpOf(name))
		case len(c.Command.Subcommands) > 0:
			return cmdline.Group(c)
		}

		hint := cmdline.HelpOf(name).Hint()
		isPlace := strings.Contains(c.Args().First(), "/") || option.IsDir(c.Args().First())
		if isPlace && cmdline.FlagsBelow(c.Command)["store"] {
			hint = advice.Prose("to name a store, use --store URL")
		}
		if c.IsSet("schedule") {
			hint = advice.Prose("put a schedule in quotes, such as --schedule '0 * * * *'")
		}
		return fail.WithHint(fail.Usagef("%s takes no argument", name), "%s", hint)
	}
}

// separateValue turns a short flag with its value attached, such as -wtable, into -w=table.
func separateValue(arg string, takesValue map[string]bool) string {
	name, _, _ := strings.Cut(arg[1:], "=")
	if _, isFlag := takesValue[name]; isFlag || !takesValue[arg[1:2]] {
		return arg
	}
	return arg[:2] + "=" + arg[2:]
}

// asksForHelp reports whether an argument is the flag --help. Such an argument is never treated as another flag's value.
func asksForHelp(arg string) bool { return slices.Contains([]string{"--help", "-help", "-h"}, arg) }

// inOrder returns the command line in the order that urfave/cli requires: commands, flags, arguments.
func (a arguments) inOrder() []string {
	out := slices.Concat(a.path, a.flags)
	if len(a.rest) > 0 && strings.HasPrefix(a.rest[0], "-") {
		out = append(out, "--")
	}
	return append(out, a.rest...)
}

func find(commands []*cli.Command, name string) *cli.Command {
	for _, c := range commands {
		if c.HasName(name) {
			return c
		}
	}
	return nil
}

// secretURLFlags lists the flags whose whole value is a secret: anybody who knows such a URL can send alerts or pings.
var secretURLFlags = []string{"webhook", "ping-url"}

// secretOf returns the part of a flag's value that other users must not see, or "". That part ends the value.
func secretOf(flag, value string) string {
	if slices.Contains(secretURLFlags, flag) {
		return value
	}

	for _, f := range option.ConnectionTable {
		if f.Name == flag && f.Secret != nil {
			return f.Secret(value)
		}
	}
	return ""
}

// HideSecrets returns a copy of args, and overwrites the passwords and secret URLs in the original, which
// ps shows to every user.
func HideSecrets(args []string) []string {
	kept := make([]string, len(args))
	for i, arg := range args {
		kept[i] = strings.Clone(arg)
	}

	for i, arg := range kept {
		name, value, inline := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if !strings.HasPrefix(arg, "-") {
			continue
		}

		at := i
		if !inline {
			at++
			if at == len(args) {
				break
			}
			value = kept[at]
		}
		blank(args[at], len(args[at])-len(secretOf(name, value)))
	}
	return kept
}

// blank overwrites s from offset on, in place. The strings of os.Args point
// into the argument memory of the process, which is writable.
func blank(s string, offset int) {
	if len(s) == 0 {
		return
	}

	b := unsafe.Slice(unsafe.StringData(s), len(s))
	for i := offset; i < len(b); i++ {
		b[i] = 'x'
	}
}

// securityFlags lists the flags whose environment variables must not be empty. Otherwise, a missing Secret would
// silently turn off encryption, signatures or locks.
var securityFlags = append([]string{"encrypt-to", "recipients-file", "sign-key", "verify-key"}, securityParams()...)

func securityParams() []string {
	var names []string
	for _, p := range option.StoreParams() {
		if p.Param.Protects {
			names = append(names, p.Name())
		}
	}
	return names
}

// unsetEmpty unsets empty variables, so that an empty ETCDHA_ variable does not hide
// the ETCDCTL_ variable of the same flag.
func unsetEmpty() error {
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if value != "" || !strings.HasPrefix(name, "ETCDHA_") && !strings.HasPrefix(name, "ETCDCTL_") {
			continue
		}
		if slices.ContainsFunc(securityFlags, func(flag string) bool { return cmdline.Env(flag)[0] == name }) {
			return fail.WithHint(fail.Usagef("%s is empty", name), "unset it if you do not need this option")
		}
		_ = os.Unsetenv(name) // fails only for an invalid name
	}
	return nil
}
