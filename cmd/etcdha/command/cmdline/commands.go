package cmdline

import "github.com/urfave/cli/v2"

// Group is the action of a command that has only subcommands. Without an argument, its help is shown.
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

// FlagsBelow returns the flags of a command and of its subcommands, and whether the next argument
// is the value of the flag. It is if it is for one of the commands: --cluster is a name in most
// commands, and a switch in those of etcdctl.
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

// TakesValue reports whether the next argument is the value of a flag. The parser does not ask a generic one.
func TakesValue(f cli.Flag) bool {
	if g, ok := f.(*cli.GenericFlag); ok {
		b, ok := g.Value.(interface{ IsBoolFlag() bool })
		return !ok || !b.IsBoolFlag()
	}
	doc, ok := f.(cli.DocGenerationFlag)
	return ok && doc.TakesValue()
}
