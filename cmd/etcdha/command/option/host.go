package option

import (
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/membership/host"
)

// HostControl returns a [host.Control] that prints its progress. wait is the time limit for each of its waits.
func HostControl(c *cmdline.Call, wait time.Duration) *host.Control {
	report := c.NewStages()
	return &host.Control{Wait: wait, Did: report.Done, Waiting: report.Waiting, Now: cmdline.Now}
}

// AsideSuffix returns the timestamp to append to a file or directory that is set aside.
func AsideSuffix() string { return cmdline.Now().UTC().Format(asideLayout) }

const asideLayout = "20060102T150405.000Z"

// IsAside reports whether a file name ends with an [AsideSuffix].
func IsAside(name string) bool {
	_, err := time.Parse(asideLayout, name[max(0, len(name)-len(asideLayout)):])
	return err == nil
}
