package hostcmd

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
)

// logOptions are the flags of the "host log" command.
type logOptions struct{ lines int }

func logCommand() *cli.Command {
	o := new(logOptions)
	return &cli.Command{
		Name:      "log",
		Usage:     "print the last log lines of a program, without the Kubernetes API",
		UsageText: "etcdha host log etcd",
		ArgsUsage: "etcd|apiserver",
		Description: `The lines come from the program's newest container or from its unit. Stack traces are
omitted. If the container should be running but is not, kubelet's errors are printed too.`,
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "lines", Destination: &o.lines, Value: 20, Usage: "print `N` lines", Action: func(_ *cli.Context, n int) error {
				if n <= 0 {
					return fail.Usagef("--lines must be positive, got %d", n)
				}
				return nil
			}},
		},
		Action: cmdline.Action(printLog, o),
	}
}

func printLog(ctx context.Context, c *cmdline.Call, o *logOptions) error {
	if _, err := c.OneArg("etcd or apiserver"); err != nil {
		return err
	}
	all, err := programs(ctx, c)
	if err != nil {
		return err
	}

	lines := all[0].Log(ctx, o.lines)
	if len(lines) == 0 {
		return fail.WithHint(fmt.Errorf("found no log of %s", all[0].Name), "run this command as root on a host that runs %s", all[0].Name)
	}

	for _, line := range lines {
		console.Printf(console.Verbatim(c.Stdout), "%s\n", line)
	}
	return nil
}
