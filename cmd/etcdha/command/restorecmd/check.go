package restorecmd

import (
	"context"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/check"
	"github.com/etcdha/etcdha/restore/source"
)

// restoreCheckOptions are the flags of restore check.
type restoreCheckOptions struct {
	spoolDir string
	moment   option.Moment
	source   option.Source
	format   option.Format

	isStep bool // running as a step of etcdha recover, which lists the remaining steps itself
	result checkResult
}

// RecoverCompareCommand returns the hidden variant of restore check that etcdha recover runs.
func RecoverCompareCommand() *cli.Command {
	command := restoreCheckCommand(&restoreCheckOptions{isStep: true})
	command.Name = "compare"
	command.Hidden = true
	command.UsageText = ""
	command.Usage = "compare the restored cluster with the snapshot (used by etcdha recover)"
	return command
}

func restoreCheckCommand(o *restoreCheckOptions) *cli.Command {
	return &cli.Command{
		Name:      "check",
		Usage:     "compare the restored cluster with the snapshot, and show what remains to be done",
		UsageText: "etcdha restore check backup.db",
		ArgsUsage: option.FileOrID,
		Description: `Run this command once the restored cluster is up. It reads the cluster and changes nothing.
The exit code is 10 if something is missing.`,
		Flags:  slices.Concat([]cli.Flag{option.SpoolFlag(&o.spoolDir), o.format.ResultFlag()}, o.moment.Flags(), o.source.Flags()),
		Action: cmdline.UrgentAction(checkWithResult, o),
	}
}

func checkRestored(ctx context.Context, c *cmdline.Call, o *restoreCheckOptions) error {
	// Require the argument. After a restore, --at or --rev alone could select a backup of the new cluster.
	arg, err := c.OneArg(option.FileOrID)
	if err != nil {
		return err
	}
	src, err := o.moment.Open(ctx, c, &o.source, arg)
	if err != nil {
		return err
	}
	original, err := check.ReadSnapshot(ctx, src, o.spoolDir)
	if err != nil {
		return err
	}
	warnOfOwnEtcd(c, original.Storage)

	config, err := o.source.Etcd.Config(ctx, c)
	if err != nil {
		return err
	}
	restored, err := observeRestored(ctx, config)
	if err == nil {
		err = o.refuseOwn(ctx, c, arg, src, restored)
	}
	if err != nil {
		return err
	}

	console.Printf(c.Stdout, "Cluster %x, compared with %s\n", restored.Members.ClusterID, src.Name)
	checks := original.Compare(restored)
	o.result.Snapshot = src.Name
	o.result.Checks = checks
	console.PrintChecks(c.Stdout, checks)
	if original.Kubernetes && !o.isStep {
		printRemaining(ctx, c, src, restored, o.source.Etcd)
	}
	return checks.Err()
}

// refuseOwn returns an error if the backup was taken from the restored cluster, after the restore. This happens easily: once
// the restored cluster has been backed up, "latest" selects that new backup instead of the backup that was restored.
//
// The check is skipped if the user names the backup by its ID, because the check can be wrong. A cluster that etcdctl restored
// with the old cluster token can look like the old cluster, so the correct backup would be refused.
func (o *restoreCheckOptions) refuseOwn(
	ctx context.Context, c *cmdline.Call, arg string, src *source.Source, restored *check.Cluster,
) error {
	if src.Backup == nil || strings.HasPrefix(src.Backup.ID, arg) || restored.Status == nil {
		return nil
	}

	own, err := src.Catalog.SameLife(ctx, src.Backup, restored.Status)
	if err == nil && own {
		return fail.WithHint(fail.Usagef("cannot check a restore against %s: that backup was taken from this cluster, and the cluster "+
			"has not been restored since", src.Name),
			"this command compares a restored cluster with the backup that it was restored from. "+
				"If you have just restored the cluster, this backup is the wrong one: it was taken after that restore\n"+
				"specify the id of the backup that was restored; to list the ids: etcdha snapshot list")
	}
	return err
}

func observeRestored(ctx context.Context, config etcdclient.Config) (*check.Cluster, error) {
	m := &option.Cluster{Client: option.ConnectMembers(config), Endpoints: config.Endpoints}
	defer m.Client.Close()

	seen, err := m.Observe(ctx)
	if err != nil {
		return nil, option.WithRecoveryOrder(err, m.Endpoints)
	}
	return check.ReadCluster(ctx, config, seen)
}
