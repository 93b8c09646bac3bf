// Package hostcmd implements the commands that stop and start etcd and kube-apiserver on the local host.
package hostcmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// Command returns the "etcdha host" command.
func Command() *cli.Command {
	return &cli.Command{
		Name:   "host",
		Usage:  "stop and start etcd and kube-apiserver on this host",
		Action: cmdline.Group,
		Subcommands: []*cli.Command{
			stopCommand(), startCommand(), restartCommand(), logCommand(), setAsideCommand(), clearEventsCommand(),
			annotateNodeCommand(), restoreCommand(),
		},
	}
}

// These are the program names that the commands accept as arguments.
const (
	etcd      = "etcd"
	apiServer = "apiserver"
	events    = "events"
	clients   = "clients" // accepted only by "host restart"
)

// controlOptions are the flags of host stop, start and restart.
type controlOptions struct {
	wait  time.Duration
	kills bool
}

// controlCommand adds the action and the shared flags to a stop, start or restart command.
func controlCommand(o *controlOptions, c *cli.Command, action func(context.Context, *cmdline.Call, *controlOptions) error) *cli.Command {
	c.ArgsUsage = cmp.Or(c.ArgsUsage, "etcd|apiserver|events...")
	c.Flags = append(c.Flags, cmdline.DryRunFlag(), &cli.DurationFlag{
		Name:        "wait",
		Destination: &o.wait,
		Value:       host.DefaultWait,
		Action:      cmdline.Positive("wait"),
		Usage:       "`TIME` to wait for each program",
	})
	c.Action = cmdline.Action(action, o)
	return c
}

func stopCommand() *cli.Command {
	o := new(controlOptions)
	return controlCommand(o, &cli.Command{
		Name:  "stop",
		Usage: "stop a program, and keep it from restarting",
		UsageText: `etcdha host stop etcd
etcdha host stop apiserver etcd`,
		Description: `For a static pod, the manifest is moved to /etc/kubernetes, and the container is stopped,
even if kubelet is down. A systemd unit is disabled and stopped. Stopping apiserver also
stops kube-controller-manager and kube-scheduler. The command does not check quorum. On a
live cluster, first run:

  etcdha member what-if --lose NAME`,
		Flags: []cli.Flag{&cli.BoolFlag{Name: "kill", Destination: &o.kills, Usage: "do not wait for a clean shutdown, as before a restore"}},
	}, stop)
}

func startCommand() *cli.Command {
	return controlCommand(new(controlOptions), &cli.Command{
		Name:  "start",
		Usage: "start a program from its manifest or unit, and enable it at boot",
		UsageText: `etcdha host start etcd
etcdha host start etcd apiserver`,
		Description: `The command returns once the process is running, and does not wait for a quorum. If the
process keeps exiting, the command prints its log. It refuses an etcd that would bootstrap
a new cluster in an empty data directory.`,
	}, start)
}

func restartCommand() *cli.Command {
	return controlCommand(new(controlOptions), &cli.Command{
		Name:  "restart",
		Usage: "restart a program, for example after renewing certificates",
		UsageText: `etcdha host restart apiserver
etcdha host restart apiserver clients`,
		ArgsUsage: "etcd|apiserver|events|clients...",
		Description: `The argument "clients" restarts the other static pods that mount a certificate or
kubeconfig that kubeadm renews. An example is kube-vip. The command does not check quorum:
for an etcd that serves, use etcdha member restart. It refuses the same etcd as host start.`,
	}, restart)
}

func stop(ctx context.Context, c *cmdline.Call, o *controlOptions) error {
	all, err := programs(ctx, c)
	if err != nil {
		return err
	}
	if c.Would("stop %s", strings.Join(c.Args, ", ")) {
		return nil
	}

	control := option.HostControl(c, o.wait)
	control.Kills = o.kills
	if err := control.Stop(ctx, all...); err != nil {
		return err
	}

	var stopped []string
	arguments := map[string]string{host.Etcd().Name: etcd, "kube-apiserver": apiServer, etcdflags.Events: events}
	for _, p := range all {
		switch arg := arguments[p.Name]; {
		case arg == "":
		case p.Exists(ctx):
			stopped = append(stopped, arg)
		default:
			console.Printf(c.Stdout, "this host has no static pod manifest or systemd unit for %s\n", p.Name)
		}
	}

	if len(stopped) > 0 {
		console.Printf(c.Stdout, "stopped: %s\n", strings.Join(stopped, ", "))
		console.PrintNext(c.Stderr, advice.Command("etcdha host start "+strings.Join(stopped, " ")))
	}
	return nil
}

func start(ctx context.Context, c *cmdline.Call, o *controlOptions) error {
	all, err := programsToStart(ctx, c)
	if err != nil {
		return err
	}
	if c.Would("start %s", strings.Join(c.Args, ", ")) {
		return nil
	}

	slices.Reverse(all)
	return reportStarted(c, option.HostControl(c, o.wait).Start(ctx, all...))
}

func restart(ctx context.Context, c *cmdline.Call, o *controlOptions) error {
	all, err := programsToStart(ctx, c, clients)
	if err != nil {
		return err
	}
	if slices.Contains(c.Args, clients) {
		all = append(host.Clients(ctx), all...)
	}

	if c.Would("restart %s", strings.Join(c.Args, ", ")) {
		return nil
	}
	return reportStarted(c, option.HostControl(c, o.wait).Restart(ctx, all...))
}

func reportStarted(c *cmdline.Call, err error) error {
	if err == nil {
		console.Printf(c.Stdout, "running: %s\n", strings.Join(c.Args, ", "))
	}
	return err
}

// programsToStart is like [programs], but refuses an etcd that has lost its data.
func programsToStart(ctx context.Context, c *cmdline.Call, otherArgs ...string) ([]*host.Program, error) {
	all, err := programs(ctx, c, otherArgs...)
	if err != nil || !slices.Contains(c.Args, etcd) {
		return all, err
	}
	return all, host.Etcd().CheckStart()
}

// programs returns the programs that the command's arguments name, in the order in which they are stopped: the apiserver
// before etcd. otherArgs lists further valid arguments, which the caller has to handle itself.
func programs(ctx context.Context, c *cmdline.Call, otherArgs ...string) (all []*host.Program, err error) {
	for _, arg := range c.Args {
		if !slices.Contains(append(otherArgs, etcd, apiServer, events), arg) {
			return nil, fail.WithHint(fail.Usagef("unknown program %q", arg), "%s", nameAProgram(c))
		}
	}
	if len(c.Args) == 0 {
		return nil, fail.WithHint(fail.Usagef("%s needs a program", c.Name), "%s", nameAProgram(c))
	}

	setup := etcdflags.OfHost("/")
	if setup.IsManaged() || setup.Err != nil && slices.Contains(c.Args, etcd) {
		return nil, setup.Err
	}

	if slices.Contains(c.Args, apiServer) {
		all = host.APIServer(ctx)
	}
	if slices.Contains(c.Args, etcd) {
		all = append(all, host.ProgramOf(setup))
	}
	if slices.Contains(c.Args, events) {
		all = append(all, host.Events())
	}
	return all, nil
}

// nameAProgram returns the hint for a missing or unknown program.
func nameAProgram(c *cmdline.Call) advice.Hint {
	return advice.Hintf("run %s or %s", advice.Commandf("%s %s", c.Name, etcd), advice.Commandf("%s %s", c.Name, apiServer))
}
