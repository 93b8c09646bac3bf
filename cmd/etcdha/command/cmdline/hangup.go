package cmdline

import (
	"os/signal"
	"syscall"
)

// OutliveLogin lets an approved change of hosts go on if the user's login ends. Half of such a change is worse than all of it.
func OutliveLogin() { signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) }
