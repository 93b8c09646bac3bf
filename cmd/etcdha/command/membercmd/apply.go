package membercmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/rollout"
)

// applyOptions are the flags of the "member apply" command.
type applyOptions struct {
	target  string // a file name, or "-" for stdin
	wait    time.Duration
	start   startOptions
	removal removalOptions
	ssh     sshOptions
	step    stepOptions
}

func memberApplyCommand() *cli.Command {
	o := new(applyOptions)
	o.ssh.backup.store.Need = option.Optional

	return &cli.Command{
		Name:  "apply",
		Usage: "change the cluster's members to match a file, one step at a time",
		UsageText: `etcdha member apply --target cluster.yaml --dry-run
etcdha member apply --target cluster.yaml --ssh`,
		Description: `The YAML file contains a list named members. Each entry has name and peerURLs, and
optionally zone and learner. If a store is configured, a verified backup is taken before the
first step and after the last one. After a crash, a timeout or a change by another operator,
repeat the command: it resumes from the current state.`,
		Flags: o.step.flags(slices.Concat([]cli.Flag{
			&cli.StringFlag{
				Name:        "target",
				Destination: &o.target,
				Usage:       "`FILE` with the members that the cluster should have; use - for stdin",
			},
			waitFlag(&o.wait, membership.DefaultWait, waitForAll),
		}, o.start.flags(), o.removal.flags(), o.ssh.flags())...),
		Action: cmdline.Action(applyTarget, o),
	}
}

func applyTarget(ctx context.Context, c *cmdline.Call, o *applyOptions) error {
	target, err := option.ReadTarget(o.target, c.Stdin)
	if err := cmp.Or(o.ssh.check(c), err); err != nil {
		return err
	}

	ch := &memberChange{
		Call: c, stepOptions: &o.step, start: o.start, removal: &o.removal, wait: o.wait,
		goal: membership.Reach(target), shows: allKinds, zones: target.Zones(), hasTarget: true, backups: &o.ssh.backup,
	}
	if o.ssh.isOn {
		return ch.runOverSSH(ctx, &o.ssh, func(r *rollout.Rollout) (membership.Goal, error) { return r.Reach(target), nil })
	}

	if !o.step.dryRun {
		ch.backupBefore, err = o.ssh.backup.prepare(ctx, c)
		if err != nil {
			return err
		}
	}
	return ch.run(ctx)
}
