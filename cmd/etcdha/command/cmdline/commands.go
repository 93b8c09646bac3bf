package cmdline

import "github.com/urfave/cli/v2"

// Group is the action of a command that has only subcommands. It reports an unknown subcommand.
func Group(c *cli.Context) error {
	return UnknownCommand(c.App, c.Command.HelpName, c.Command.Subcommands, c.Args().First())
}

// Walk calls f with each command, and then with its subcommands.
func Walk(commands []*cli.Command, f func(*cli.Command)) {
	for _, c := range commands {
		f(c)
		Walk(c.Subcommands, f)
	}
}

// FlagsBelow maps each flag of a command and its subcommands to whether the flag takes a value. A flag counts as taking a
// value if it takes one in any of these commands. For example, --cluster takes a name in most commands, but is a switch
// in the etcdctl-compatible commands.
func FlagsBelow(c *cli.Command) map[string]bool {
	flags := make(map[string]bool)
	Walk([]*cli.Command{c}, func(c *cli.Command) {
		for _, f := range c.Flags {
			for _, name := range f.Names() {
				flags[name] = flags[name] || TakesValue(f)
			}
		}
	})
	return flags
}

// TakesValue reports whether a flag consumes the next argument. Unlike urfave/cli, it recognizes a generic flag that is a switch.
func TakesValue(f cli.Flag) bool {
	if g, ok := f.(*cli.GenericFlag); ok {
		b, ok := g.Value.(interface{ IsBoolFlag() bool })
		return !ok || !b.IsBoolFlag()
	}
	doc, ok := f.(cli.DocGenerationFlag)
	return ok && doc.TakesValue()
}
