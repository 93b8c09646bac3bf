package snapshotcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// verifyOptions are the flags of snapshot verify.
type verifyOptions struct {
	live     liveFlag
	format   option.Format
	spoolDir string
	moment   option.Moment
	source   option.Source
}

func verifyCommand() *cli.Command {
	o := new(verifyOptions)
	return &cli.Command{
		Name:  "verify",
		Usage: "verify a snapshot: stored bytes, digest, structure, records, live members",
		UsageText: `etcdha snapshot verify backup.db
etcdha snapshot verify latest --store /var/backups/etcd --live`,
		ArgsUsage: option.FileOrID,
		Flags: slices.Concat([]cli.Flag{
			&cli.GenericFlag{Name: "live", Value: &o.live,
				Usage: "compare the snapshot with the member that it came from; --live=all compares with every member"},
			o.format.Flag(), option.SpoolFlag(&o.spoolDir),
		}, o.moment.Flags(), o.source.Flags()),
		Action: cmdline.Action(verify, o),
	}
}

// liveFlag is --live or --live=all.
type liveFlag struct{ on, all bool }

func (f *liveFlag) Set(s string) error {
	*f = liveFlag{on: true, all: s == "all"}
	if !f.all {
		on, err := strconv.ParseBool(s)
		f.on = on
		return err
	}
	return nil
}

func (f *liveFlag) String() string   { return "" }
func (f *liveFlag) IsBoolFlag() bool { return true }

func verify(ctx context.Context, c *cmdline.Call, o *verifyOptions) error {
	src, err := o.moment.OpenOnly(ctx, c, &o.source)
	if err != nil {
		return err
	}
	in, err := src.Verify(ctx, o.spoolDir)
	if err != nil {
		return err
	}
	defer in.Close()

	if o.live.on {
		checks, err := o.compareLive(ctx, c, src, in)
		if err != nil {
			return err
		}
		in.Checks = append(in.Checks, checks...)
	}

	if err := ctx.Err(); err != nil {
		return err
	}

	// If no key can decrypt the backup, that is an error only when --identity is set. Without that flag, it is enough to verify
	// the encrypted bytes as they are stored.
	var wrongKey error
	if c.IsSet("identity") {
		wrongKey = in.Readable()
	}
	passed := cmp.Or(in.Checks.Err(), wrongKey) == nil

	done, err := o.format.Print(c.Stdout, console.ChecksOutput{Snapshot: src.Name, Passed: passed, Checks: in.Checks})
	if err != nil {
		return err
	}
	if !done {
		console.Printf(c.Stdout, "%s\n", src.Name)
		console.PrintChecks(c.Stdout, in.Checks)
	}

	err = src.Record(ctx, snapshot.Report{Kind: snapshot.ReportVerification, Time: cmdline.Now(), Checks: in.Checks, Etcdha: c.Version})
	if err := cmp.Or(err, wrongKey); err != nil || done {
		return err
	}

	if in.Report == nil {
		console.PrintThen(c.Stdout, "Only the stored bytes were verified. To verify the rest:", option.Retype(c, src.Name)+" --identity FILE")
	} else {
		flags := o.moment.Repeat(c, src) + o.source.Store.Repeat(c)
		console.PrintNext(c.Stdout, advice.Commandf("etcdha restore rehearse %s%s", text.Quote(src.Name), flags))
	}
	return nil
}

// compareLive compares the snapshot with the live cluster. If the cluster does not answer,
// the result is neither pass nor fail.
func (o *verifyOptions) compareLive(ctx context.Context, c *cmdline.Call, src *source.Source, in *source.Opened) (snapshot.Checks, error) {
	if in.Checks.Err() != nil && in.Report == nil {
		return nil, nil // nothing to compare
	}
	if in.Report == nil {
		return snapshot.Checks{{Name: snapshot.RungLive, Verdict: snapshot.NotAsked,
			Detail: "needs --identity FILE to decrypt the snapshot"}}, nil
	}

	cluster, err := o.connect(ctx, c, src)
	if errors.Is(err, fail.ErrUsage) || ctx.Err() != nil {
		return nil, err
	}
	if err != nil {
		return snapshot.Checks{{Name: snapshot.RungLive, Verdict: snapshot.NotComparable, Detail: err.Error()}}, nil
	}
	defer cluster.Close()

	if src.Backup == nil && !cluster.Shares(ctx, in.Report.Members) {
		return nil,
			fail.WithHint(fail.Usagef("the endpoints belong to cluster %x, which has none of the members in the snapshot", cluster.ID),
				"give the endpoints of the cluster that the snapshot came from")
	}
	return cluster.Live(ctx, in.DB, in.Report, savedFrom(src.Backup), o.live.all, cmdline.Now), nil
}

// connect connects to the live cluster. It fails if the backup belongs to a different cluster.
func (o *verifyOptions) connect(ctx context.Context, c *cmdline.Call, src *source.Source) (*snapshot.Cluster, error) {
	config, err := o.source.Etcd.Config(ctx, c)
	if err != nil {
		return nil, err
	}
	cluster, err := snapshot.Connect(ctx, config, c.Log)
	if err != nil || src.Backup == nil {
		return cluster, err
	}

	if err := checkSameCluster(ctx, src, cluster); err != nil {
		cluster.Close()
		return nil, err
	}
	return cluster, nil
}

// checkSameCluster returns an error unless the backup belongs to the live cluster's lineage.
func checkSameCluster(ctx context.Context, src *source.Source, cluster *snapshot.Cluster) error {
	if fmt.Sprintf("%x", cluster.ID) != src.Backup.Cluster.ID {
		return fail.WithHint(fail.Usagef("the endpoints belong to cluster %x, but the backup belongs to cluster %s",
			cluster.ID, src.Backup.Cluster.ID),
			"give the endpoints of the cluster that the backup came from")
	}

	same, err := src.Catalog.SameLife(ctx, src.Backup, cluster.Newest().Status)
	if err == nil && !same {
		return fail.WithHint(fail.Usagef("the live cluster has the same id, but was restored or recreated after the backup"),
			"compare the cluster with a backup taken after it was restored or recreated; to list the backups: %s",
			advice.Command("etcdha snapshot list"))
	}
	return err
}

// savedFrom returns the id of the member that a backup was taken from, or 0 if it is unknown.
func savedFrom(b *snapshot.Backup) uint64 {
	if b == nil {
		return 0
	}
	id, _ := strconv.ParseUint(b.Member.ID, 16, 64) // 0 if it is invalid
	return id
}
