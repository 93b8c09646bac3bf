package hostcmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
)

func setAsideCommand() *cli.Command {
	return &cli.Command{
		Name:      "set-aside",
		Usage:     "stop etcd and move its data aside before a restore or a join",
		UsageText: "etcdha host set-aside",
		Description: `The member directory is renamed to member.TIME, not deleted. The command does not check
quorum, so first run:

  etcdha member what-if --lose NAME`,
		Flags:  []cli.Flag{cmdline.DryRunFlag()},
		Action: cmdline.Action(setAside, struct{}{}),
	}
}

func setAside(ctx context.Context, c *cmdline.Call, _ struct{}) error {
	setup := etcdflags.OfHost("/")
	suffix := option.AsideSuffix()
	dir, walDir, err := host.Directories(setup)
	if err != nil {
		return err
	}

	if c.Would("stop etcd, and set aside its data in %s", dir) {
		return nil
	}

	if err := option.HostControl(c, host.DefaultWait).Stop(ctx, host.Etcd()); err != nil {
		return err
	}

	err = membership.MoveAside(dir, suffix)
	if err == nil && walDir != "" {
		err = membership.MoveWALAside(walDir, suffix)
	}
	// Create the data directory of a static pod now, because kubelet would make it world-readable.
	if err == nil && setup.Image != "" {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return err
	}

	var old []string
	for _, name := range []string{filepath.Join(dir, "member."+suffix), filepath.Clean(walDir) + "." + suffix} {
		if option.IsDir(name) {
			old = append(old, name)
		}
	}

	console.Printf(c.Stdout, "set aside: %s\n", cmp.Or(strings.Join(old, ", "), "nothing, because "+dir+" has no member directory"))
	console.PrintThen(c.Stderr, "Restore a snapshot here, or join a running cluster:", "etcdha member join")
	return nil
}

func clearEventsCommand() *cli.Command {
	o := new(restore.Options)
	return &cli.Command{
		Name:      "clear-events",
		Usage:     "restart " + etcdflags.Events + " (the etcd for Events) with an empty db",
		UsageText: "etcdha host clear-events --restore-id monday",
		Description: `kube-apiserver does not start without the etcd listed in --etcd-servers-overrides. If most
members of that etcd have lost their data, run this command on each of its hosts. The old
data is moved aside, not deleted.`,
		Flags: []cli.Flag{
			cmdline.DryRunFlag(),
			&cli.StringFlag{
				Name:        "restore-id",
				Destination: &o.RestoreID,
				Usage:       "any `TEXT` that distinguishes the new cluster from earlier ones; use the same value on every host",
			},
			&cli.StringFlag{
				Name:        "initial-cluster",
				Destination: &o.InitialCluster,
				Usage:       "all members, as `NAME=PEER-URL,...` (default: from this etcd's manifest or systemd unit)",
			},
		},
		Action: cmdline.Action(clearEvents, o),
	}
}

// clearEvents empties and restarts the separate etcd that stores Kubernetes Events. It restores an empty db instead of just
// removing the data. Without any data, an etcd that has --initial-cluster-state=existing would not bootstrap a cluster.
func clearEvents(ctx context.Context, c *cmdline.Call, o *restore.Options) (err error) {
	setup := etcdflags.OfEvents("/")
	program := host.Events()
	control := option.HostControl(c, host.DefaultWait)
	if setup.Path == "" {
		return fail.Usagef("this host has no static pod manifest or systemd unit for %s", program.Name)
	}

	o.DataDir, o.WALDir, err = host.Directories(setup)
	if user := program.User(ctx); !host.IsRoot(user) && err == nil {
		o.Owner, err = restore.ParseOwner(user)
	}
	if err != nil {
		return err
	}

	o.Name = setup.Value("name")
	o.PeerURLs = etcdflags.Values(setup.Flags, "initial-advertise-peer-urls")
	o.InitialCluster = cmp.Or(o.InitialCluster, setup.Value("initial-cluster"))
	o.Token = "etcdha-events-" + o.RestoreID
	o.RestoreID = ""
	o.KeepRevision = true // the only client is kube-apiserver, which starts afterwards
	o.SetAside = option.AsideSuffix()

	if c.Would("stop %s, move its data in %s aside, and start it with an empty db", program.Name, o.DataDir) {
		return nil
	}

	if err := control.Stop(ctx, program); err != nil {
		return err
	}
	_, err = restore.Restore(ctx, restore.Input{Build: writeEmptyDB}, *o)
	if _, isRepeated := errors.AsType[*restore.RepeatError](err); isRepeated {
		return errors.Join(fail.WithHint(err, "use a new --restore-id, the same on every host"), control.Start(ctx, program))
	}
	if err != nil {
		return err
	}
	if err := control.Start(ctx, program); err != nil {
		return err
	}

	console.Printf(c.Stdout, "started %s with an empty db\n", program.Name)
	return nil
}

func writeEmptyDB(_ context.Context, path string) error {
	db := backend.NewDefaultBackend(zap.NewNop(), path, backend.WithMmapSize(0))

	tx := db.BatchTx()
	tx.LockOutsideApply()
	for _, bucket := range schema.AllBuckets {
		tx.UnsafeCreateBucket(bucket)
	}
	tx.Unlock()

	return db.Close()
}
