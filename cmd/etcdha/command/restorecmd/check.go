package restorecmd

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/check"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// restoreCheckOptions are the flags of restore check.
type restoreCheckOptions struct {
	spoolDir  string
	clusterID string
	moment    option.Moment
	source    option.Source
	format    option.Format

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
		Description: `Run this command once the restored cluster is up. It checks that all members are one
cluster, which began with the data of the snapshot. For that, it hashes the data of each
voter, and takes a temporary snapshot. The exit code is 10 if a check fails.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "cluster-id", Destination: &o.clusterID, Action: cmdline.NotEmpty("cluster-id"),
				Usage: "`ID` that the restore has printed; fail if another cluster serves"},
			option.SpoolFlag(&o.spoolDir),
			o.format.ResultFlag(),
		}, o.moment.Flags(), o.source.Flags()),
		Action: cmdline.UrgentAction(checkWithResult, o),
	}
}

func checkRestored(ctx context.Context, c *cmdline.Call, o *restoreCheckOptions) error {
	// Require the argument. After a restore, --at or --rev alone could select a backup of the new cluster.
	arg, err := c.OneArg(option.FileOrID)
	if err != nil {
		return err
	}
	clusterID, err := strconv.ParseUint(cmp.Or(o.clusterID, "0"), 16, 64)
	if err != nil {
		return fail.WithHint(fail.Usagef("--cluster-id %q is not a hexadecimal id", o.clusterID), "copy the last line that the restore printed")
	}
	src, err := o.moment.Open(ctx, c, &o.source, arg)
	if err != nil {
		return err
	}

	read := check.ReadSnapshot
	if o.isStep {
		read = check.ReadSummary
	}
	original, err := read(ctx, src, o.spoolDir)
	if err != nil {
		return err
	}
	warnOfOwnEtcd(c, usedEtcd(), original.Storage)

	config, err := o.source.Etcd.Config(ctx, c)
	if err != nil {
		return err
	}
	members := &option.Cluster{Client: option.ConnectMembers(config), Config: config, Endpoints: config.Endpoints}
	defer members.Client.Close()

	restored, err := observeRestored(ctx, members)
	if err == nil {
		err = o.refuseOwn(ctx, c, arg, src, restored)
	}
	if err != nil {
		return err
	}

	if o.isStep {
		return o.report(c, src, restored, original.Compare(restored))
	}

	result, err := original.Verify(ctx, restored, clusterID, &liveCluster{c, members, restored.Members, o.spoolDir})
	failed := o.report(c, src, restored, result.Checks)
	if !result.IsRestored {
		return cmp.Or(withOwnDirectory(failed, restored.Members), err)
	}
	if original.Kubernetes {
		printRemaining(ctx, c, src, restored, o.source.Etcd)
	}
	return failed
}

// report prints the checks, and returns an error if one of them has failed.
func (o *restoreCheckOptions) report(c *cmdline.Call, src *source.Source, restored *check.Cluster, checks snapshot.Checks) error {
	o.result.Snapshot = src.Name
	o.result.Checks = checks

	console.Printf(c.Stdout, "Cluster %x, compared with %s\n", restored.Members.ClusterID, src.Name)
	console.PrintChecks(c.Stdout, checks)
	return checks.Err()
}

// withOwnDirectory adds to the hint of a failed check which data directory this host's member uses. err may be nil.
func withOwnDirectory(err error, seen *membership.Observation) error {
	own := usedEtcd()
	isMember := seen.MemberAt(peerURLsOf(own)) != nil
	if fail.Hint(err).IsZero() || !isMember || own.DataDir() == "" {
		return err
	}
	return fail.ReplaceHint(err, "%s\non this host, %s runs etcd on %s", fail.Hint(err), own.Path, own.DataDir())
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
		return fail.WithHint(fail.Usagef(
			"cannot check a restore against %s: that backup was taken from this cluster, and the cluster has not been restored since", src.Name),
			"this command compares a restored cluster with the backup that it was restored from. "+
				"If you have just restored the cluster, then either etcd does not use the restored directory, "+
				"or this backup is the wrong one, because it was taken after that restore\n"+
				"specify the id of the backup that was restored; to list the ids: %s", advice.Command("etcdha snapshot list"))
	}
	return err
}

func observeRestored(ctx context.Context, members *option.Cluster) (*check.Cluster, error) {
	seen, err := members.Observe(ctx)
	if err != nil {
		return nil, option.WithRecoveryOrder(err, members.Endpoints)
	}
	return check.ReadCluster(ctx, members.Config, seen)
}
