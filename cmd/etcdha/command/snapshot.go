package command

import "github.com/urfave/cli/v2"

// snapshotCommand returns etcdha snapshot. restore is its subcommand of that name, which etcdctl has in this group.
func snapshotCommand(restore *cli.Command) *cli.Command {
	return &cli.Command{
		Name:   "snapshot",
		Usage:  "take, verify and manage snapshots",
		Action: group,
		Subcommands: []*cli.Command{
			saveCommand(), captureCommand(), statusCommand(), verifyCommand(), listCommand(), getCommand(), copyCommand(),
			extractCommand(), logCommand(), inspectCommand(), diffCommand(),
			pruneCommand(), holdCommand(), releaseCommand(), acceptCommand(), restore,
		},
	}
}
