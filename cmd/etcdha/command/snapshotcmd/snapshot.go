// Package snapshotcmd has the commands that take, verify, read and manage backups, and the check of a store.
package snapshotcmd

import (
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
)

// Command returns etcdha snapshot. restore becomes the subcommand "snapshot restore", for compatibility with etcdctl.
func Command(restore *cli.Command) *cli.Command {
	return &cli.Command{
		Name:   "snapshot",
		Usage:  "take, verify and manage snapshots",
		Action: cmdline.Group,
		Subcommands: []*cli.Command{
			saveCommand(), captureCommand(), statusCommand(), verifyCommand(), listCommand(), getCommand(), copyCommand(),
			extractCommand(), logCommand(), inspectCommand(), diffCommand(),
			pruneCommand(), deleteCommand(), holdCommand(), releaseCommand(), acceptCommand(), restore,
		},
	}
}
