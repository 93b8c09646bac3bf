package restorecmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/replay"
)

// standbyOptions are the flags of restore follow.
type standbyOptions struct {
	dataDir, listen string
	store           option.Store
}

func standbyCommand() *cli.Command {
	o := new(standbyOptions)
	return &cli.Command{
		Name:      "follow",
		Usage:     "keep a standby db up to date with a store, ready for a restore on this host",
		UsageText: "etcdha restore follow --store s3://bucket/prefix --identity key.txt --data-dir /var/lib/etcd",
		Description: `Run the command at a second site. It needs only read access to the store. When the first
site is lost, restore with the same --data-dir:

  etcdha restore now --data-dir DIR

The restore uses the standby db. If the store is unavailable, it prints the line that
restores the standby db alone.`,
		Flags: slices.Concat([]cli.Flag{
			cmdline.DryRunFlag(),
			&cli.StringFlag{
				Name:        "data-dir",
				Destination: &o.dataDir,
				Action:      cmdline.NotEmpty("data-dir"),
				Usage:       "`DIR` in which a later restore will create the member",
			},
			&cli.StringFlag{
				Name:        "listen",
				Destination: &o.listen,
				Usage:       "`[IP]:PORT` for /healthz, /readyz and /metrics over HTTP, or unix:///PATH",
			},
		}, o.store.Flags()),
		Action: cmdline.Action(followStore, o),
	}
}

func followStore(ctx context.Context, c *cmdline.Call, o *standbyOptions) error {
	if err := o.store.CheckGiven(); err != nil {
		return err
	}
	if o.dataDir == "" {
		return fail.WithHint(fail.Usagef("--data-dir is missing"), "give the data directory of this host's etcd, such as /var/lib/etcd")
	}
	if c.Would("keep a standby in %s", o.dataDir) {
		return nil
	}

	monitor := &standbyMonitor{log: c.Log}
	stop, err := monitor.serve(ctx, o.listen)
	if err != nil {
		return err
	}
	defer stop()

	host, _ := os.Hostname() // the host name is optional in a report
	stores := &followedStores{call: c, options: &o.store}
	// Ignore the error, because replay.Follow replaces a standby db that cannot be read.
	if standby, _ := replay.FindStandby(ctx, o.dataDir); standby != nil {
		stores.lineage = standby.Lineage
	}

	err = replay.Follow(ctx, replay.FollowOptions{
		DataDir: o.dataDir, Name: host, Report: monitor.report, Now: cmdline.Now, Log: c.Log,
		Choose: stores.choose,
	})

	state, _ := monitor.current()
	switch {
	case errors.Is(err, replay.ErrRestored):
		console.Printf(c.Stdout,
			"A member was restored in %s. Once that member is running, remove the standby db, which is no longer needed:\n  %s\n", o.dataDir,
			advice.Command("rm -r "+text.Quote(filepath.Join(o.dataDir, datadir.Standby))))
	case ctx.Err() == nil || state.Revision == 0:
		return err
	default:
		console.Printf(c.Stdout, "The standby in %s is at revision %d\n", o.dataDir, state.Revision)
		console.PrintNext(c.Stdout,
			advice.Commandf("etcdha restore now --kubernetes --target FILE --data-dir %s%s", text.Quote(o.dataDir), o.store.Repeat(c)))
	}
	return nil
}
