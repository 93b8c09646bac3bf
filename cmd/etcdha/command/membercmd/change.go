package membercmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/rollout"
)

// This file contains the commands that change a single member. Their shared logic is in [memberChange].

const idOrName = "ID|NAME"

// allKinds lists the kinds of steps for which "member replace" and "member apply" print a line to stdout.
var allKinds = []quorum.Kind{quorum.AddLearner, quorum.Promote, quorum.Remove, quorum.Update, quorum.MoveLeader}

func peerURLsFlag(urls *string, usage string) cli.Flag {
	return &cli.StringFlag{Name: "peer-urls", Destination: urls, Usage: usage, Action: func(_ *cli.Context, urls string) error {
		if err := cmdline.RefuseEmpty("peer-urls", strings.Join(cmdline.SplitLists(urls), ",")); err != nil {
			return fail.ReplaceHint(err, "for example --peer-urls=https://10.0.0.4:2380")
		}
		return nil
	}}
}

// promoteOptions are the flags of the "member promote" command.
type promoteOptions struct {
	backup backupOptions
	step   stepOptions
}

func promoteCommand() *cli.Command {
	o := new(promoteOptions)
	return &cli.Command{
		Name:      "promote",
		Usage:     "promote a learner to a voter, if it is running and has caught up",
		UsageText: "etcdha member promote m4",
		ArgsUsage: idOrName,
		Flags:     o.step.flags(o.backup.flags()...),
		Action:    cmdline.Action(promoteMember, o),
	}
}

func promoteMember(ctx context.Context, c *cmdline.Call, o *promoteOptions) error {
	name, err := c.OneArg(idOrName)
	if err != nil {
		return err
	}

	return (&memberChange{
		Call: c, stepOptions: &o.step, backups: &o.backup, goal: membership.Promote(name), shows: []quorum.Kind{quorum.Promote},
	}).run(ctx)
}

// removeOptions are the flags of the "member remove" command.
type removeOptions struct {
	wait    time.Duration
	removal removalOptions
	ssh     sshOptions
	step    stepOptions
}

func removeCommand() *cli.Command {
	o := new(removeOptions)
	return &cli.Command{
		Name:  "remove",
		Usage: "remove a member; if it is the leader, transfer leadership first",
		UsageText: `etcdha member remove m3 --dry-run
etcdha member remove m3
etcdha member remove m4 m5 --ssh`,
		ArgsUsage: idOrName + "...",
		Flags: o.step.flags(append(slices.Concat(o.ssh.flags(), o.removal.flags()),
			waitFlag(&o.wait, membership.DefaultWait, "`TIME` to wait for each kube-apiserver to stop using the member"))...),
		Action: cmdline.Action(removeMember, o),
	}
}

func removeMember(ctx context.Context, c *cmdline.Call, o *removeOptions) error {
	if err := o.ssh.check(c); err != nil {
		return err
	}

	if o.ssh.isOn && areHosts(c.Args) {
		ch := &memberChange{Call: c, stepOptions: &o.step, removal: &o.removal, wait: o.wait}
		return ch.runOverSSH(ctx, &o.ssh, func(r *rollout.Rollout) (membership.Goal, error) {
			return r.Remove(ctx, cmdline.SplitLists(c.Args...)), nil
		})
	}

	name, err := c.OneArg(idOrName)
	if err != nil {
		return err
	}

	return (&memberChange{
		Call: c, stepOptions: &o.step, removal: &o.removal, wait: o.wait, backups: &o.ssh.backup,
		goal: membership.Remove(name), shows: []quorum.Kind{quorum.Remove},
	}).run(ctx)
}

// updateOptions are the flags of the "member update" command.
type updateOptions struct {
	peerURLs string
	backup   backupOptions
	step     stepOptions
}

func updateCommand() *cli.Command {
	o := new(updateOptions)
	return &cli.Command{
		Name:      "update",
		Usage:     "change the peer URLs of a member",
		UsageText: "etcdha member update m3 --peer-urls https://10.0.0.3:2380",
		ArgsUsage: idOrName,
		Flags: o.step.flags(append([]cli.Flag{
			peerURLsFlag(&o.peerURLs, "`URL`s at which the other members will reach this member, comma separated"),
		}, o.backup.flags()...)...),
		Action: cmdline.Action(updateMember, o),
	}
}

func updateMember(ctx context.Context, c *cmdline.Call, o *updateOptions) error {
	name, err := c.OneArg(idOrName)
	if err != nil {
		return err
	}

	urls := cmdline.SplitLists(o.peerURLs)
	if len(urls) == 0 {
		return fail.Usagef("member update needs --peer-urls")
	}

	return (&memberChange{
		Call: c, stepOptions: &o.step, backups: &o.backup, goal: membership.Update(name, urls), shows: []quorum.Kind{quorum.Update},
	}).run(ctx)
}

func moveLeaderCommand() *cli.Command {
	o := new(stepOptions)
	return &cli.Command{
		Name:  "move-leader",
		Usage: "transfer leadership to another voter (by default, the healthiest)",
		UsageText: `etcdha member move-leader
etcdha member move-leader m2`,
		ArgsUsage: "[ID|NAME|best]",
		Flags:     o.flags(),
		Action:    cmdline.Action(moveLeader, o),
	}
}

// EtcdctlMoveLeaderCommand returns "etcdha move-leader", a hidden alias of "member move-leader" for compatibility with etcdctl.
func EtcdctlMoveLeaderCommand() *cli.Command {
	command := moveLeaderCommand()
	command.Hidden = true
	return command
}

func moveLeader(ctx context.Context, c *cmdline.Call, o *stepOptions) error {
	target := "best"
	if len(c.Args) > 0 {
		var err error
		if target, err = c.OneArg("[ID|NAME|best]"); err != nil {
			return err
		}
	}

	return (&memberChange{Call: c, stepOptions: o, goal: membership.MoveLeader(target), shows: []quorum.Kind{quorum.MoveLeader}}).run(ctx)
}

// addOptions are the flags of the "member add" command.
type addOptions struct {
	peerURLs string
	learner  bool
	wait     time.Duration // if 0, the new member stays a learner
	start    startOptions
	removal  removalOptions // used only with --ssh
	ssh      sshOptions
	step     stepOptions
}

func memberAddCommand() *cli.Command {
	o := new(addOptions)
	return &cli.Command{
		Name:  "add",
		Usage: "add a member as a learner; with --wait, promote it when it has caught up",
		UsageText: `etcdha member add etcd2 admin@etcd3 --ssh
etcdha member add m4 --peer-urls https://10.0.0.4:2380
etcdha member add m4 --peer-urls https://10.0.0.4:2380 --wait 10m`,
		ArgsUsage: "NAME...",
		Description: `Like etcdctl, the command prints the settings for the new etcd and exits. With --wait, it
waits until the new member has caught up, and promotes it. If the time runs out, a learner
that never started is removed, but one that has started is kept. In both cases the exit code
is 1. With --ssh, each NAME is a host, [USER@]HOST[:PORT], and etcdha sets it up as a voter.`,
		Flags: o.step.flags(slices.Concat([]cli.Flag{
			peerURLsFlag(&o.peerURLs, "peer `URL`s of the new member, comma separated"),
			&cli.BoolFlag{Name: "learner", Destination: &o.learner,
				Usage: "accepted for compatibility with etcdctl; every new member starts as a learner"},
			waitFlag(&o.wait, 0, "wait up to `TIME` for the new member to catch up, then promote it"),
		}, o.ssh.flags(), o.start.flags(), o.removal.flags())...),
		Action: cmdline.Action(addMember, o),
	}
}

func addMember(ctx context.Context, c *cmdline.Call, o *addOptions) error {
	if err := o.ssh.check(c, "apiservers", "unconfirmed"); err != nil {
		return err
	}

	urls := cmdline.SplitLists(o.peerURLs)
	isUnambiguous := len(urls) == 0 || len(c.Args) == 1
	if o.ssh.isOn && areHosts(c.Args) && isUnambiguous {
		ch := &memberChange{Call: c, stepOptions: &o.step, start: o.start, removal: &o.removal, wait: o.wait}
		return ch.runOverSSH(ctx, &o.ssh, func(r *rollout.Rollout) (membership.Goal, error) {
			return r.Add(ctx, cmdline.SplitLists(c.Args...), urls)
		})
	}

	name, err := c.OneArg("NAME")
	if err != nil {
		return err
	}
	if len(urls) == 0 {
		return fail.WithHint(fail.Usagef("member add needs --peer-urls"),
			"for example --peer-urls=https://10.0.0.4:2380; or name a host, and add --ssh")
	}
	promotes := o.wait > 0
	if promotes && o.learner {
		return fail.Usagef("--learner and --wait cannot be used together: --wait promotes the learner to a voter")
	}

	ch := &memberChange{
		Call: c, stepOptions: &o.step, start: o.start, wait: o.wait, learner: o.learner, backups: &o.ssh.backup,
		goal: membership.Add(name, urls, promotes), shows: []quorum.Kind{quorum.AddLearner},
	}
	if promotes {
		ch.shows = append(ch.shows, quorum.Promote)
	} else {
		ch.pendingLearner = &membership.Step{Name: name, PeerURLs: urls}
	}

	return ch.run(ctx)
}

// replaceOptions are the flags of the "member replace" command.
type replaceOptions struct {
	peerURLs        string
	dataDir, walDir string
	wait            time.Duration
	start           startOptions
	removal         removalOptions
	ssh             sshOptions
	step            stepOptions
}

func replaceCommand() *cli.Command {
	o := new(replaceOptions)
	return &cli.Command{
		Name:  "replace",
		Usage: "replace a member with a new one",
		UsageText: `etcdha member replace etcd2 etcd4 --ssh
etcdha member replace m3 m4 --peer-urls https://10.0.0.4:2380`,
		ArgsUsage: "OLD NEW",
		Description: `OLD is the name or id of the old member. NEW is the name of the new member, and may equal
OLD. If the old member is dead, it is removed before the new member is added. If it is
alive, it is removed afterwards. While the command waits for the new etcd, it prints how to
start it. After an interruption, repeat the command: it resumes from the current state.
With --ssh, NEW is a host, [USER@]HOST[:PORT], and etcdha does the work on all hosts.`,
		Flags: o.step.flags(slices.Concat([]cli.Flag{
			peerURLsFlag(&o.peerURLs, "peer `URL`s of the new member, comma separated (default: the old member's URLs)"),
			&cli.StringFlag{Name: "data-dir", Destination: &o.dataDir, Action: cmdline.NotEmpty("data-dir"),
				Usage: "data `DIR` of the old member on this host; its data is renamed, not deleted, before the new member starts"},
			&cli.StringFlag{
				Name:        "wal-dir",
				Destination: &o.walDir,
				Action:      cmdline.NotEmpty("wal-dir"),
				Usage:       "`DIR` of the member's WAL, if it is outside --data-dir (default: as on the other members)",
			},
			waitFlag(&o.wait, membership.DefaultWait, waitForAll),
		}, o.ssh.flags(), o.start.flags(), o.removal.flags())...),
		Action: cmdline.Action(replaceMember, o),
	}
}

func replaceMember(ctx context.Context, c *cmdline.Call, o *replaceOptions) error {
	if len(c.Args) != 2 || slices.ContainsFunc(c.Args, cmdline.IsBlank) {
		return fail.WithHint(fail.Usagef("member replace takes two arguments: OLD NEW"), "%s", cmdline.HelpOf(c.Name))
	}
	if err := o.ssh.check(c); err != nil {
		return err
	}

	if o.ssh.isOn {
		ch := &memberChange{Call: c, stepOptions: &o.step, start: o.start, removal: &o.removal, wait: o.wait}
		return ch.runOverSSH(ctx, &o.ssh, func(r *rollout.Rollout) (membership.Goal, error) {
			return r.Replace(ctx, c.Args[0], c.Args[1], cmdline.SplitLists(o.peerURLs))
		})
	}

	return (&memberChange{
		Call: c, stepOptions: &o.step, start: o.start, removal: &o.removal, wait: o.wait, dataDir: o.dataDir, walDir: o.walDir,
		goal: membership.Replace(c.Args[0], c.Args[1], cmdline.SplitLists(o.peerURLs)), shows: allKinds,
		backups: &o.ssh.backup,
	}).run(ctx)
}
