package membercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
)

// joinOptions are the flags of the "member join" command.
type joinOptions struct {
	peerURLs, dataDir, walDir string
	setAside                  bool
	wait                      time.Duration
	start                     startOptions
	backup                    backupOptions
	step                      stepOptions
}

func joinCommand() *cli.Command {
	o := new(joinOptions)
	return &cli.Command{
		Name:  "join",
		Usage: "join this host's etcd to its cluster; safe to run at every boot",
		UsageText: `etcdha member join
etcdha member join --endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379`,
		ArgsUsage: "[NAME]",
		Description: `If the member has its data, the command only starts etcd. If the disk is empty, the command
adds or replaces the member. The member then receives the data from the cluster, and becomes
a voter when it has caught up. If the disk is empty and the cluster has no quorum, the
command waits and does not start etcd. You can repeat the command at any time.`,
		Flags: o.step.flags(slices.Concat([]cli.Flag{
			peerURLsFlag(&o.peerURLs, "peer `URL`s of the member, comma separated "+
				"(default: from its manifest or unit, or else the address that this host uses to reach the other members)"),
			&cli.StringFlag{
				Name:        "data-dir",
				Destination: &o.dataDir,
				Action:      cmdline.NotEmpty("data-dir"),
				Usage:       "data `DIR` of the member (default: from its manifest or unit, or " + datadir.Default + ")",
			},
			&cli.StringFlag{
				Name:        "wal-dir",
				Destination: &o.walDir,
				Action:      cmdline.NotEmpty("wal-dir"),
				Usage:       "`DIR` of the member's WAL, if it is outside --data-dir (default: from its manifest or unit)",
			},
			&cli.BoolFlag{
				Name:        "set-aside",
				Destination: &o.setAside,
				Usage:       "if the member's data is unusable, move it aside and fetch a new copy from the cluster",
			},
			waitFlag(&o.wait, membership.DefaultWait, "maximum `TIME` to wait for quorum, or for the member to become ready"),
		}, o.start.flags(), o.backup.flags())...),
		Action: cmdline.Action(joinMember, o),
	}
}

// joiner joins this host's etcd to its cluster, one action at a time.
type joiner struct {
	*cmdline.Call
	*joinOptions
	service    host.Service
	name       string
	urls       []string        // peer URLs
	members    *option.Cluster // nil until connected
	connectErr error           // why no member could be reached
	started    bool            // etcd was started with its existing data
	stopped    bool            // etcd was stopped because it has no data
	removed    bool            // the old member was removed because it lost its data
	deadline   time.Time

	// unmanageable is the result of [host.CheckManageable]. It ends the command only if the host has to change.
	unmanageable error

	// timesRunning and timesStopped count how often the db was found open or closed after etcd was started.
	timesRunning, timesStopped int
}

// retryableError marks an error that may go away if the join is retried.
type retryableError struct{ error }

func (e retryableError) Unwrap() error { return e.error }

// joinPause is the delay between attempts to join the cluster.
const joinPause = 5 * time.Second

// startPauses limits the wait for etcd to start or restart during a join. It is the number of checks that may find etcd
// stopped. With one check per [joinPause], the wait lasts one minute.
const startPauses = 12

func joinMember(ctx context.Context, c *cmdline.Call, o *joinOptions) error {
	if err := o.backup.check(ctx, c); err != nil {
		return err
	}

	j, err := newJoiner(c, o)
	if err != nil {
		return err
	}
	defer j.close()

	for why := ""; ; {
		again, err := j.runNextAction(ctx)
		if err == nil && (!again || o.step.dryRun) {
			return nil
		}
		if err == nil {
			continue
		}

		_, isRetryable := errors.AsType[retryableError](err)
		if !isRetryable || o.step.dryRun || !cmdline.Now().Before(j.deadline) {
			return err
		}

		if why != err.Error() {
			why = err.Error()
			console.Printf(c.Stderr, "waiting: %s\n", why)
		}

		if err := timer.Sleep(ctx, joinPause); err != nil {
			return err
		}
	}
}

func (j *joiner) close() {
	if j.members != nil {
		j.members.Client.Close()
	}
}

// runNextAction observes the host and the cluster, and takes the next action of the join. again reports whether more
// actions remain.
func (j *joiner) runNextAction(ctx context.Context) (again bool, err error) {
	seen, err := j.observe(ctx)
	if err != nil {
		return false, err
	}

	d := host.Decide(seen)
	if j.unmanageable != nil && j.changesHost(ctx, d) {
		return false, j.unmanageable
	}
	mayStop := !j.stopped && !j.step.dryRun
	if !seen.Data && d.Action != host.Mistaken && mayStop {
		// Stop an etcd that has no data. It would bootstrap a new cluster, or vote under its old ID as if it still had its data.
		j.stopped = true
		return true, j.service.Stop(ctx)
	}

	switch d.Action {
	case host.Nothing:
		// If etcd's manifest was moved out of the manifest directory, kubelet would stop etcd. In that case, start etcd
		// again, even though it may still be running.
		if j.service.IsAside() && !j.step.dryRun {
			return true, j.service.Start(ctx)
		}
		console.Printf(j.Stderr, "Nothing to do: %s.\n", d.Why)
		return false, nil
	case host.Start:
		if damage := j.findDamage(ctx); damage != nil && d.Serves {
			return true, j.putAside(ctx, seen.Owner, "are damaged: "+damage.Error())
		} else if damage != nil {
			// Start etcd despite the damage, and only warn. Without this member, the cluster may never regain quorum.
			salvage := advice.Command("etcdha restore salvage " + text.Quote(j.service.DataDir))
			j.Log.Warn("the data are damaged", "error", damage, "hint",
				advice.Hintf("if other members are running, pass their URLs with --endpoints; otherwise run: %s", salvage))
		}

		if j.step.dryRun {
			console.Printf(j.Stderr, "this command would start etcd, if etcd is not running yet. Reason: %s\n", d.Why)
			return false, nil
		}
		return j.startWithData(ctx, seen, d)
	case host.Refuse:
		return true, j.handleUnusableData(ctx, seen, d.Why)
	case host.Mistaken:
		return false, fail.WithHint(fail.Usagef("%s %s", d.Why, j.service.DataDir), "pass the member's data directory with --data-dir")
	case host.Remove:
		isConfirmed := j.peerURLs != "" || j.setAside
		if !isConfirmed && host.IsOfAnotherHost(j.service.Setup.Flags) {
			return false, fail.WithHint(fail.Unsafef("%s is for %s, but this host does not have that address", j.service.Setup.Path, j.urls[0]),
				"on a clone, correct that file; behind NAT, add --peer-urls %s", text.Quote(j.urls[0]))
		}

		console.Printf(j.Stderr, "%s\n", d.Why)
		j.removed = true
		return true, j.change(ctx, membership.Remove(d.Member.String()), nil, quorum.Remove)
	case host.Join:
		if seen.Data && !j.step.dryRun {
			if err := j.resume(ctx); err != nil {
				return false, err
			}
		}
		return false, j.change(ctx, membership.Add(j.name, j.urls, true), &j.backup, quorum.AddLearner, quorum.Promote)
	default:
		if err := j.checkCredentials(); err != nil {
			return false, err
		}

		err := errors.New(d.Why)
		if j.connectErr != nil {
			err = fmt.Errorf("%s: %w", d.Why, j.connectErr)
		}
		hint := "etcd was not started, because it would bootstrap an empty cluster: start the other members, then repeat the command"
		if len(j.step.cluster.Others) == 0 && !j.IsSet("endpoints") {
			hint = "pass the other members' client URLs with --endpoints"
		}
		return true, retryableError{fail.WithHint(err, "%s", hint)}
	}
}

// changesHost reports whether a decision leads to stopping, starting or configuring etcd.
func (j *joiner) changesHost(ctx context.Context, d host.Decision) bool {
	switch d.Action {
	case host.Mistaken:
		return false
	case host.Nothing:
		return j.service.IsAside()
	case host.Start: // in the unit's ExecStartPre=, systemd starts etcd
		return !j.service.IsUnit || !host.IsBeforeStart(ctx, j.service.Setup.Name)
	default:
		return true
	}
}

// checkCredentials returns an error if the connection failed because of the certificates or the password. Retrying
// would not fix such a failure.
func (j *joiner) checkCredentials() error {
	var cause error
	if etcdclient.IsRejected(j.connectErr) || errors.Is(j.connectErr, fail.ErrPermanent) {
		cause = j.connectErr
	} else if j.connectErr != nil && j.members != nil {
		_, cause = j.members.Config.TLS() // a certificate or key file may be missing
	}
	if cause == nil {
		return nil
	}

	err := fmt.Errorf("cannot join the cluster: %w", cause)
	if j.service.Setup.Path != "" {
		return err
	}
	return fail.WithHint(err,
		"this host has no unit or manifest of etcd that names its certificates. To set it up like the others, run on the host of a member: %s",
		advice.Hosts.Add(cmp.Or(append(etcdclient.Hosts(j.urls...), advice.NewHost)...)))
}

// resume starts the etcd of a learner that already has data. Such a learner remains when an earlier run exits before
// the promotion.
func (j *joiner) resume(ctx context.Context) error {
	if j.service.Setup.Path == "" {
		return nil
	}

	if err := j.service.Start(ctx); err != nil && !errors.Is(err, host.ErrStartsLater) {
		return err
	}
	return j.service.GuardAgain(ctx)
}

// startWithData starts etcd with its existing data. If the cluster has quorum, startWithData then waits until etcd
// responds, because the start can still fail. It fails if this etcd once bootstrapped a separate cluster, and the data
// belongs to that cluster.
func (j *joiner) startWithData(ctx context.Context, seen host.Seen, d host.Decision) (again bool, err error) {
	if !j.started {
		if j.service.Setup.Path == "" && j.start.out != "" && !host.HasContent(j.start.out) {
			err = j.setUp(ctx, seen, d)
		} else {
			console.Printf(j.Stderr, "%s\n", d.Why)
			err = j.service.Start(ctx)
		}
		switch {
		case errors.Is(err, host.ErrStartsLater):
			return false, nil
		case errors.Is(err, host.ErrExits) && d.Serves:
			return true, j.handleFailedStart(ctx, seen.Owner, err)
		case err != nil:
			return false, err
		}
		j.started = true
	}

	if !d.Serves {
		return false, nil
	}

	// An etcd that has its db open may still be loading a lot of data, so it gets more time.
	if datadir.InUse(j.service.Files().DB) {
		j.timesRunning++
	} else {
		j.timesStopped++
	}
	if j.timesStopped <= max(startPauses, j.timesRunning) && cmdline.Now().Add(joinPause).Before(j.deadline) {
		return true, retryableError{errors.New("etcd on this host is not responding yet")}
	}

	j.deadline = cmdline.Now().Add(j.wait)
	return true, j.handleFailedStart(ctx, seen.Owner, j.service.Explain(ctx, errors.New("etcd does not answer")))
}

// setUp writes a manifest or systemd unit for an existing member and starts etcd. This is needed when the host has a
// new system disk but still has the member's data.
func (j *joiner) setUp(ctx context.Context, seen host.Seen, d host.Decision) error {
	if !d.Serves {
		return retryableError{fail.WithHint(fmt.Errorf("this host has no manifest or systemd unit to start etcd: %s", d.Why),
			"copy %s from another host, and adapt it to this host\n"+
				"or repeat this command when the other members have quorum, and etcdha will create the file",
			j.start.out)}
	}

	m := seen.Cluster.Member(quorum.ID(seen.Owner.Member))
	report := newStepReporter(&memberChange{
		Call:        j.Call,
		stepOptions: &j.step,
		start:       j.start,
		dataDir:     j.service.DataDir,
		walDir:      j.service.WALDir,
	})
	report.findImage(ctx, j.members, seen.Cluster)
	if err := report.install(seen.Cluster, m.ID, m.Label()); err != nil {
		return err
	}

	return j.service.Start(ctx)
}

// change runs the membership steps that lead to goal. If a step is refused, the error is marked as retryable, because the
// cause may be temporary. For example, another host may be joining at the same time.
//
// backupOpts configures the backup after the change. The caller passes nil if another change follows.
func (j *joiner) change(ctx context.Context, goal membership.Goal, backupOpts *backupOptions, shows ...quorum.Kind) error {
	err := (&memberChange{
		Call: j.Call, stepOptions: &j.step, start: j.start, wait: j.wait, goal: goal, shows: shows, backups: backupOpts,
		dataDir: j.service.DataDir, walDir: j.service.WALDir, service: &j.service, rejoins: j.removed,
	}).run(ctx)

	_, locked := errors.AsType[*membership.LockedError](err)
	_, isHazard := errors.AsType[*membership.Hazard](err)
	switch {
	case errors.Is(err, host.ErrStartsLater):
		console.Printf(j.Stderr, "systemd will start etcd after this command exits\n")
		return nil
	case isHazard, errors.Is(err, errBackupAfter): // retrying would not help
		return err
	case locked, errors.Is(err, fail.ErrUnsafe):
		return retryableError{err}
	}
	return err
}
