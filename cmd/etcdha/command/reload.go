package command

import (
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
)

// Reloads reports whether a command line starts a long-running daemon. There, SIGHUP reloads the configuration. It ends
// any other command.
func Reloads(args []string) bool {
	if !slices.Contains(args, daemoncmd.Name) { // saves most commands the parsing of all flags
		return false
	}
	line, err := takeApart(newApp(""), args[1:])
	_, once := line.given[cmdline.OnceFlag]
	return err == nil && slices.Equal(line.path, []string{daemoncmd.Name}) && !once
}
