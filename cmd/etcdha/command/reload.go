package command

import (
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
)

// Reloads reports whether a command line starts the long-running daemon, which reloads its configuration on SIGHUP.
// SIGHUP ends every other command.
func Reloads(args []string) bool {
	if !slices.Contains(args, daemoncmd.Name) { // fast path that avoids building the command tree
		return false
	}

	line, err := splitArgs(newApp(""), args[1:])
	_, once := line.given[cmdline.OnceFlag]
	return err == nil && slices.Equal(line.path, []string{daemoncmd.Name}) && !once
}
