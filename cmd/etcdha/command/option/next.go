package option

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/shell"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// This file copies the user's flags into the commands that hints and remedies suggest. Without those flags, a suggested
// removal could hit the default cluster, and a suggested verification would have no store.

var (
	// commandName matches the one or two words that may form a command's name.
	commandName = regexp.MustCompile(`^([a-z-]+)(?: [a-z-]+)?`)

	// fileArgument matches the rest of a command whose first argument is a file. Such a command needs no store.
	fileArgument = regexp.MustCompile(`^(?: --\S+)* (?:FILE|\S+\.db)\b`)
)

// AddTypedFlags adds the user's flags to the commands of a hint; see [WithTypedFlags].
func AddTypedFlags(c *cmdline.Call, hint advice.Hint) advice.Hint {
	return hint.Edit(func(command advice.Command) advice.Command { return WithTypedFlags(c, command) })
}

// WithTypedFlags adds the user's flags to every call of etcdha in a command that lacks them. The flags go directly after the
// command's name, so that a placeholder stays at the end, where it is easy to replace.
func WithTypedFlags(c *cmdline.Call, command advice.Command) advice.Command {
	line := string(command)
	if c.IsSet("identity") || c.Configured.Identity {
		line = strings.ReplaceAll(line, " --identity FILE", "")
	}
	if c.IsSet("store") || c.Configured.Store {
		line = strings.ReplaceAll(line, " --store=URL", "")
	}
	return shell.EditCalls(advice.Command(line), func(call *shell.Call) { addToCall(c, call) })
}

func addToCall(c *cmdline.Call, call *shell.Call) {
	if call.HasFlag("help") {
		return
	}

	name, takes := findCommand(c, call.Args)
	rest := call.Args[len(name):]
	flags := ""
	if takes.Connection {
		flags = repeatRows(c, func(f ConnectionFlag) bool { return !call.HasFlag(f.Name) })
	}
	if takes.Login {
		flags = repeatRows(c, func(f ConnectionFlag) bool { return f.isLogin() && !call.HasFlag(f.Name) })
	}
	if takes.Store && !fileArgument.MatchString(rest) {
		flags += repeatStore(c, call.HasFlag)
	}
	if takes.Config && !call.HasFlag("config") {
		flags += c.Repeat("config")
	}
	call.Args = name + flags + rest
}

// findCommand returns the command with which a text begins, or "".
func findCommand(c *cmdline.Call, text string) (string, cmdline.Takes) {
	for _, name := range commandName.FindStringSubmatch(text) { // try two words first, and then one
		if takes, ok := c.Commands[name]; ok {
			return name, takes
		}
	}
	return "", cmdline.Takes{}
}

// takes returns the groups of flags that a command with these options accepts. When another command suggests running this
// command, it copies the user's flags from these groups into the suggestion.
func (o options) takes() cmdline.Takes {
	// A command that connects to an apiserver's etcd inherits no flags. It runs on the apiserver's host, which has its own
	// settings.
	if o.etcd != nil && o.etcd.isOfAPIServer {
		return cmdline.Takes{}
	}
	if o.hasOptionalStore() {
		return cmdline.Takes{}
	}

	hasStore := o.store != nil && !o.store.IsArgument && !o.store.WritesIfTyped
	return cmdline.Takes{Config: o != options{}, Store: hasStore, Connection: o.etcd != nil, Login: o.login != nil}
}

// repeatStore returns the store flags to add to a suggested command. These are the store flags that the user typed and that
// the suggested command does not have yet.
func repeatStore(c *cmdline.Call, has func(flag string) bool) (flags string) {
	if !slices.Contains(c.Flags, "store") {
		return ""
	}

	for _, flag := range WithoutSettings(new(Store).Flags()) {
		if name := flag.Names()[0]; !has(name) {
			flags += c.Repeat(name)
		}
	}
	return flags
}

// AddToHints wraps an action so that [AddTypedFlags] is applied to the hint of its error.
func AddToHints(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		err := action(c)
		hint := fail.Hint(err)
		if errors.Is(err, changelog.ErrUnsigned) {
			err = fail.ReplaceHint(err, "%s", advice.Lines(hint, unsignedChangesHint))
			hint = fail.Hint(err)
		}
		if typed := AddTypedFlags(cmdline.NewCall(c), hint); typed.Text != hint.Text {
			return fail.ReplaceHint(err, "%s", typed)
		}
		return err
	}
}

// AddToRemedies returns a copy of findings with [AddTypedFlags] applied to each remedy.
func AddToRemedies(c *cmdline.Call, findings []membership.Finding) []membership.Finding {
	all := make([]membership.Finding, 0, len(findings))
	for _, f := range findings {
		f.Remedy = AddTypedFlags(c, f.Remedy)
		all = append(all, f)
	}
	return all
}

// NextAfter returns the first remedy that is a complete command, or "". Most remedies leave a choice
// to the user, and are printed with their findings.
func NextAfter(findings []membership.Finding) advice.Command {
	for _, f := range findings {
		if f.Command != "" {
			return f.Command
		}
	}
	return ""
}

// Retype returns the command line with another first argument, without passwords.
func Retype(c *cmdline.Call, arg string) advice.Command {
	return retype(c, append([]string{arg}, c.Args[min(1, len(c.Args)):]...))
}

// RetypeWithout returns the command line without the given flags, and without passwords.
func RetypeWithout(c *cmdline.Call, omitted ...string) advice.Command {
	return retype(c, c.Args, omitted...)
}

// retype returns the command line with other arguments, and without passwords and the omitted flags.
func retype(c *cmdline.Call, args []string, omitted ...string) advice.Command {
	others := slices.DeleteFunc(slices.Clone(c.Flags), func(flag string) bool {
		isConnection := flag == "config" || slices.ContainsFunc(ConnectionTable, func(row ConnectionFlag) bool { return row.Name == flag })
		return isConnection || slices.Contains(omitted, flag)
	})

	line := c.Name
	for _, arg := range args {
		line += " " + text.Quote(arg)
	}
	return advice.Command(line + c.Repeat(others...) + RepeatConnection(c))
}
