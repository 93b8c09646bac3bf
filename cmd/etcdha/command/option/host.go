package option

import (
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/membership/host"
)

// HostControl returns what stops and starts the programs of this host, and prints its progress. wait limits each wait.
func HostControl(c *cmdline.Call, wait time.Duration) *host.Control {
	report := c.NewStages()
	return &host.Control{Wait: wait, Did: report.Done, Waiting: report.Waiting, Now: cmdline.Now}
}

// AsideSuffix returns what is appended to the names of data that are set aside now.
func AsideSuffix() string { return cmdline.Now().UTC().Format("20060102T150405.000Z") }
