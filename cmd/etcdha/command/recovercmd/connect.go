package recovercmd

import (
	"cmp"
	"context"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
)

// newFleet returns the fleet that runs the steps of a recovery. The fleet is not yet connected to the hosts.
func (o *recoverOptions) newFleet(ctx context.Context, c *cmdline.Call) (*fleet.Fleet, error) {
	session, err := option.NewSession(c)
	if err != nil {
		return nil, err
	}

	f := &fleet.Fleet{
		Session: session, Thorough: o.dryRun, Log: c.Log, HasSSHD: remote.HasSSHD,
		Options: recovery.Options{
			Gone: cmdline.SplitLists(o.gone.Value()...), Replace: cmdline.SplitLists(o.replace.Value()...), Revision: o.revision,
			LoseAfter: o.loseAfter, StoresAreImplied: o.store.IsImplied() && len(c.Args) == 0,
			Began: cmdline.Now(), RestoreID: option.AsideSuffix(),
		},
	}

	// Ignore the environment variable for --spool-dir, which applies only to this host.
	if c.IsTyped("spool-dir") {
		f.SpoolDir = o.spoolDir
	}
	if o.target != "" {
		target, err := option.ReadTarget(o.target, c.Stdin)
		if err != nil {
			return nil, err
		}
		f.Target = target.Members
	}

	f.Settings.Login = o.store.Settings.Login()
	f.Configured = configuredCluster(ctx, o.store.Settings)
	if !o.hasStore() {
		return f, nil
	}

	if f.StoresAreImplied {
		f.ReadHere = func(ctx context.Context) *recovery.Backup {
			defer c.Waiting(func() string { return "read the stores to find out which cluster they belong to" })()
			// If reading fails, the hosts receive no stores and report that themselves.
			b, _ := readStores(ctx, c, &o.store, recovery.Query{StoresAreImplied: true})
			return b
		}
	}

	o.store.WarnOfOthers(c)
	err = o.addBackups(ctx, c, f)
	if f.StoresAreImplied {
		o.storeErr = err
		err = nil
	}
	return f, err
}

// readCommand returns the hidden "recover read" command, which "etcdha init" runs as its last check.
func readCommand() *cli.Command {
	o := new(recoverOptions)
	return &cli.Command{
		Name: "read", Hidden: true, Usage: "verify the newest backup as a step of a recovery would (used by etcdha init)",
		Flags: o.store.Flags(),
		Action: cmdline.Action(func(ctx context.Context, c *cmdline.Call, o *recoverOptions) error {
			f, err := o.newFleet(ctx, c)
			if err := cmp.Or(err, o.storeErr); err != nil {
				return err
			}
			return f.VerifyHere(ctx)
		}, o),
	}
}
