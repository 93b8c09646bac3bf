package membercmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdversion"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/rollout"
)

// restartOptions are the flags of the "member restart" command.
type restartOptions struct {
	ssh, renew  bool
	dryRun, yes bool
	set         cli.StringSlice
	etcd        string
	wait        time.Duration
	apiservers  removalOptions
	backup      backupOptions
	format      option.Format
	cluster     option.Members
}

func restartCommand() *cli.Command {
	o := new(restartOptions)
	o.backup.store.Need = func(*cmdline.Call) option.Need { return option.MayUseStore }

	return &cli.Command{
		Name:  "restart",
		Usage: "restart members in turn, to change settings, certificates or the version",
		UsageText: `etcdha member restart --ssh --set quota-backend-bytes=8589934592
etcdha member restart --ssh --renew-certificates
etcdha member restart --ssh --etcd ./etcd`,
		ArgsUsage: "[NAME...]",
		Description: `Without --ssh, only the member on this host restarts. A backup comes first, and the leader
is last. If a member does not come back with the change, its old files return, and the
command stops. After an interruption, repeat the command.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.BoolFlag{Name: "ssh", Destination: &o.ssh, Usage: "log in to the hosts, and restart all members or the named ones"},
			&cli.StringSliceFlag{Name: "set", Destination: &o.set,
				Usage: "change a setting of etcd, as `NAME=VALUE`; NAME= removes it; may be repeated"},
			&cli.BoolFlag{Name: "renew-certificates", Destination: &o.renew,
				Usage: "renew the certificates of etcd and its clients, under the same CA"},
			&cli.StringFlag{Name: "etcd", Destination: &o.etcd, Action: cmdline.NotEmpty("etcd"),
				Usage: "upgrade an external etcd to this `BINARY`, or static pods to this image"},
			waitFlag(&o.wait, restartWait, "`TIME` to wait for each member before its old files return"),
			&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun, Usage: "only show the plan"},
			cmdline.YesFlag(&o.yes), o.format.Flag(),
		}, o.apiservers.flagsFor("`MODE`: auto (renew the certificates of all kube-apiservers that etcd lists) or none"),
			o.backup.flags(), o.cluster.Etcd.Flags()),
		Action: cmdline.Action(restartMembers, o),
	}
}

func (o *restartOptions) request(c *cmdline.Call) (r rollout.Request, err error) {
	r = rollout.Request{Members: cmdline.SplitLists(c.Args...), OnlyHere: !o.ssh, Renews: o.renew}
	// Use --etcd only if it is on the command line. The flag's environment variable is meant for rehearsals, not for
	// restarts.
	if !c.IsTyped("etcd") {
		o.etcd = ""
	}

	r.Settings, err = rollout.ParseSettings(o.set.Value())
	if err != nil {
		return r, fmt.Errorf("--set: %w", err)
	}
	r.Resumption = o.resumption(c)

	sets := len(r.Settings) > 0
	switch {
	case len(r.Members) < len(c.Args):
		return r, fail.Usagef("the name of a member is empty")
	case sets && o.renew, o.etcd != "" && (sets || o.renew):
		return r, fail.WithHint(fail.Usagef("--set, --renew-certificates and --etcd cannot be used together"), "make one change at a time")
	case o.etcd == "":
		return r, nil
	}

	info, err := os.Stat(o.etcd)
	switch {
	case err == nil && info.Mode().IsRegular():
		r.Binary, err = os.Open(o.etcd)
		return r, err
	case err != nil && etcdversion.OfImage(o.etcd) != "":
		r.Image = o.etcd
		return r, nil
	}
	return r, fail.WithHint(fail.Usagef("--etcd: %s is neither a file nor an image with a version in its tag", o.etcd),
		"pass the etcd binary from the archive of a release")
}

// resumption returns the command with which another operator can resume the restart.
func (o *restartOptions) resumption(c *cmdline.Call) provision.Resumption {
	line := c.Name
	for _, member := range c.Args {
		line += " " + text.Quote(member)
	}
	line += c.Repeat("ssh", "apiservers", "unconfirmed", "no-backup") + option.RepeatConnection(c)

	flags := c.Repeat("set", "renew-certificates", "etcd")
	if _, err := os.Stat(o.etcd); err == nil {
		binary, _ := filepath.Abs(o.etcd)
		flags = " --etcd " + text.Quote(binary)
	}

	hostname, _ := os.Hostname()
	return provision.Resumption{RunOn: hostname, Line: advice.Command(line), Flags: flags}
}

func restartMembers(ctx context.Context, c *cmdline.Call, o *restartOptions) error {
	request, err := o.request(c)
	if err != nil {
		return err
	}
	if request.Binary != nil {
		defer request.Binary.Close()
	}

	m, err := o.cluster.Open(ctx, c)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	options, err := rolloutOptions(c, m, o.backup.store.Settings, o.wait)
	if err == nil {
		options.Apiservers, err = o.apiservers.find(m, c.Stderr)
	}
	if err != nil {
		return err
	}

	restarts := rollout.NewRestarts(options, request)
	defer restarts.Close()

	work, err := restarts.Check(ctx)
	option.PrintUnfinished(c, c.Stderr, restarts.Unfinished())
	if err != nil {
		return err
	}
	if work.NeedsBackup && !o.backup.isOn() && !o.backup.noBackup {
		return fail.WithHint(fail.Unsafef("the upgrade cannot be undone, and no store is configured for a backup"),
			"to take a backup first:\n  %s\nif you have one already:\n  %s",
			advice.Commandf("%s --store URL", option.RetypeWithout(c)), advice.Commandf("%s --no-backup", option.RetypeWithout(c)))
	}
	if o.dryRun {
		return o.printPlan(c, restarts, work)
	}

	backup, err := o.approve(ctx, c, restarts, work)
	if err != nil {
		return err
	}
	options.Session.Approved()

	done, err := restarts.Run(ctx, backup)
	switch {
	case ctx.Err() != nil:
		console.Printf(c.Stderr, "\nA member may be down, or have an untested change. To complete or undo it, repeat the command.\n")
		return ctx.Err()
	case err != nil:
		return fail.WithHint(err, "%s, on a host that it has changed", continueHint)
	}

	return o.printResult(c, work, done)
}

const alreadyRuns = "Nothing to do: the members already run with this change.\n"

// approve shows the plan and asks for confirmation. It returns the function that takes the backup, or nil if no backup
// will be taken.
func (o *restartOptions) approve(ctx context.Context, c *cmdline.Call, r *rollout.Restarts, work *rollout.Work) (backupFunc, error) {
	if len(work.Lines) == 0 {
		console.Printf(c.Stderr, alreadyRuns)
		return nil, nil
	}

	o.backup.isRequired = o.etcd != ""
	backup, err := o.backup.prepare(ctx, c)
	if err != nil {
		return nil, err
	}

	o.printSteps(c, c.Stderr, r, work)
	fmt.Fprintln(c.Stderr)
	return backup, console.Approve(ctx, o.yes, "Make this change?")
}

func (o *restartOptions) printSteps(c *cmdline.Call, w io.Writer, r *rollout.Restarts, work *rollout.Work) {
	backup := ""
	if o.backup.isDueBefore(c) {
		backup = backupStep
	}

	for i, step := range r.Steps(backup) {
		console.Printf(w, "%3d  %s\n", i+1, step)
	}

	fmt.Fprintln(w)
	printWork(w, work)
}

// restartJSON is the JSON output of "member restart". A dry run sets only Plan and Warnings.
type restartJSON struct {
	Plan      []rollout.Line `json:"plan"`
	Warnings  []advice.Hint  `json:"warnings,omitempty"`
	Restarted []string       `json:"restarted,omitempty"`
	Left      []advice.Hint  `json:"left,omitempty"`
}

func (o *restartOptions) printPlan(c *cmdline.Call, r *rollout.Restarts, work *rollout.Work) error {
	isDone, err := o.format.Print(c.Stdout, restartJSON{Plan: work.Lines, Warnings: work.Warnings})
	if !isDone && len(work.Lines) == 0 {
		console.Printf(c.Stdout, alreadyRuns)
	} else if !isDone {
		o.printSteps(c, c.Stdout, r, work)
	}
	return err
}

func (o *restartOptions) printResult(c *cmdline.Call, work *rollout.Work, done rollout.Restarted) error {
	printLeft(c.Stderr, done.Left)

	isDone, err := o.format.Print(c.Stdout, restartJSON{work.Lines, work.Warnings, done.Members, done.Left})
	if isDone {
		return err
	}

	fmt.Fprintf(c.Stderr, "\n%s\n", paintSummary(c.Stderr, done.Seen))
	console.PrintNext(c.Stderr, option.WithTypedFlags(c, advice.MemberStatus))
	return nil
}
