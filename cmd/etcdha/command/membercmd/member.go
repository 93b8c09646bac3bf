// Package membercmd implements the commands that show and change the members of a cluster. It also implements the other
// etcdctl-compatible commands for a live cluster: alarm, endpoint, compact, defrag and move-leader.
package membercmd

import (
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
)

// Commands that this package advises in several places.
const (
	defragAll  advice.Command = "etcdha member defrag"
	disarmAll  advice.Command = "etcdha alarm disarm"
	saveBackup advice.Command = "etcdha snapshot save"
)

// Command returns the "etcdha member" command.
func Command() *cli.Command {
	return &cli.Command{
		Name:   "member",
		Usage:  "show the members of a cluster, and change them without risk to quorum",
		Action: cmdline.Group,
		Subcommands: []*cli.Command{
			memberListCommand(), memberStatusCommand(), whatIfCommand(), joinCommand(),
			memberAddCommand(), promoteCommand(), removeCommand(), replaceCommand(), updateCommand(),
			moveLeaderCommand(), memberApplyCommand(), restartCommand(), memberGuardCommand(), defragCommand(), stepCommand(),
		},
	}
}
