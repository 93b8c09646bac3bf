// Package restorecmd has the commands that restore a snapshot to a data directory, and that prepare, rehearse and
// check a restore.
package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// restoreOptions are the flags of restore.
type restoreOptions struct {
	member           restore.Options
	peerURLs, owner  string
	setAside         bool
	kubernetes       bool
	apiserver        string // a URL
	apiserverStopped bool
	moment           option.Moment
	without          withoutOptions
	target           string // a file, or "-" for stdin
	namesMembers     bool   // the user has named the members, with flags or a target file
	joinLater        bool   // the target file lists a learner
	render           string // format of the member's generated configuration
	out              string // output file for --render
	image            string // etcd image for --render static-pod
	preview          previewOptions
	spoolDir         string
	source           option.Source
	format           option.Format

	own    *etcdflags.Setup        // how this host runs etcd
	seen   *membership.Observation // the cluster that serves during the restore, or nil
	result restoreResult

	// fallBack is called when the store has failed. It returns the local db of "restore follow", to be restored instead, or a
	// refusal. The field may be nil.
	fallBack func(why error) (*source.Source, error)
}

func (o *restoreOptions) flags() []cli.Flag {
	o.source.Store.Need = o.need
	m := &o.member
	return slices.Concat([]cli.Flag{
		&cli.StringFlag{Name: "data-dir", Destination: &m.DataDir,
			Usage: "data `DIR` of the new member; if it exists, it must be empty except for lost+found (default: NAME.etcd)"},
		&cli.StringFlag{Name: "wal-dir", Destination: &m.WALDir, Usage: "`DIR` of the member's WAL (default: in --data-dir)"},
		&cli.BoolFlag{Name: "set-aside", Destination: &o.setAside,
			Usage: "allow a non-empty --data-dir; the stopped member's old data is renamed once the restored data is complete"},
		&cli.StringFlag{Name: "name", Destination: &m.Name, Value: host.DefaultName, Usage: "`NAME` of the new member"},
		&cli.StringFlag{
			Name:        "initial-cluster",
			Destination: &m.InitialCluster,
			Value:       host.DefaultName + "=" + host.DefaultPeerURL,
			Usage:       "all new members, `NAME=PEER-URL,...`",
		},
		&cli.StringFlag{
			Name:        "target",
			Destination: &o.target,
			Action:      cmdline.NotEmpty("target"),
			Usage: "`FILE` that lists the new members (see member apply), instead of --initial-cluster; " +
				"add --name if no member uses this host's address",
		},
		&cli.StringFlag{Name: "initial-cluster-token", Destination: &m.Token,
			Usage: "`TEXT` from which the new ids are derived, together with the snapshot; with --bump-revision 0, the token itself"},
		&cli.StringFlag{
			Name:        "initial-advertise-peer-urls",
			Destination: &o.peerURLs,
			Value:       host.DefaultPeerURL,
			Usage:       "peer `URL`s of the new member",
		},
		&cli.StringFlag{Name: "restore-id", Destination: &m.RestoreID,
			Usage: "`TEXT` that distinguishes this restore from other restores of the same snapshot; use the same value on each host"},
		&cli.BoolFlag{Name: "skip-hash-check", Destination: &m.SkipHashCheck,
			Usage: "allow a db that has no digest (such as a copy from a data directory), and ignore HashKV mismatches in captured changes"},
		&cli.Uint64Flag{Name: "bump-revision", Destination: &m.BumpRevision, DefaultText: "above all that clients have seen",
			Usage: "add `N` to the revision; 0 keeps the revisions, so clients that watch may miss writes"},
		&cli.BoolFlag{Name: "mark-compacted", Destination: &m.MarkCompacted,
			Usage: "accepted as in etcdutl; a restore that raises the revision always marks the history as compacted"},
		&cli.BoolFlag{Name: "kubernetes", Destination: &o.kubernetes, Usage: "refuse to restore while a kube-apiserver is running"},
		&cli.StringFlag{Name: "apiserver", Destination: &o.apiserver,
			Usage: "with --kubernetes: refuse to restore if a kube-apiserver answers at this `URL`"},
		&cli.BoolFlag{Name: "apiserver-stopped", Destination: &o.apiserverStopped,
			Usage: "continue even if a kube-apiserver appears to be running"},
		&cli.StringFlag{Name: "owner", Destination: &o.owner,
			Usage: "`USER[:GROUP]` that will own the restored files (default, as root: the owner of --data-dir, or the user of this host's etcd)"},
		option.RenderFlag(&o.render, "print the configuration of the restored member as `FORM`: flags, static-pod or systemd"),
		option.OutFlag(&o.out),
		&cli.StringFlag{Name: "image", Destination: &o.image, Action: cmdline.NotEmpty("image"),
			Usage: "`IMAGE` of etcd for --render static-pod " +
				"(default: the image in this host's old manifest, or an image of the backup's etcd version)"},
		option.SpoolFlag(&o.spoolDir),
		o.format.ResultFlag(),
	}, o.moment.Flags(), o.without.flags(), o.preview.flags(), o.source.Flags())
}

// Command returns etcdha restore.
func Command() *cli.Command {
	o := &restoreOptions{source: option.Source{Restores: true}}
	return &cli.Command{
		Name:  "restore",
		Usage: "build the data directory of a new member from a snapshot",
		UsageText: `etcdha restore latest --store /var/backups/etcd --preview
etcdha restore now --store /var/backups/etcd --kubernetes --data-dir /var/lib/etcd
etcdha restore backup.db --kubernetes --target cluster.yaml --data-dir /var/lib/etcd`,
		ArgsUsage:   fileIDOrDirs,
		Description: "FILE can also be another tool's object in a bucket, as " + option.ObjectURL + ".",
		Flags:       o.flags(),
		Subcommands: []*cli.Command{
			rehearseCommand(), standbyCommand(), salvageCommand(), restoreCheckCommand(new(restoreCheckOptions)),
			restoreFilesCommand(), kubeadmConfigCommand(), runbookCommand(),
		},
		Action: cmdline.UrgentAction(restoreWithResult, o),
	}
}

// EtcdctlRestoreCommand returns the alias "snapshot restore", as older versions of etcdctl name the command.
func EtcdctlRestoreCommand() *cli.Command {
	o := &restoreOptions{source: option.Source{Restores: true}}
	return &cli.Command{
		Name: "restore", Hidden: true, Usage: "an alias of etcdha restore", ArgsUsage: fileIDOrDirs,
		Flags: o.flags(), Action: cmdline.UrgentAction(restoreWithResult, o),
	}
}

func restoreMember(ctx context.Context, c *cmdline.Call, o *restoreOptions) error {
	if o.preview.wanted {
		return o.withSource(ctx, c, func(src *source.Source) error { return previewRestore(ctx, c, o, src) })
	}
	if o.preview.against != "" {
		return fail.Usagef("--against requires --preview")
	}

	if err := o.complete(ctx, c); err != nil {
		return err
	}
	return o.withSource(ctx, c, func(src *source.Source) error { return o.restoreAnyCopy(ctx, c, src) })
}

func (o *restoreOptions) restoreAnyCopy(ctx context.Context, c *cmdline.Call, src *source.Source) (err error) {
	if err := o.findImage(src); err != nil {
		return err
	}

	option.WarnOfLaterChanges(ctx, c, src)
	o.member.Moment = src.Moment
	o.member.Approve = func(db *dbfile.Report) error {
		if err := o.server().Check(db.StorageVersion); err != nil {
			return err
		}
		return o.checkUnnamed(ctx, c, db.Members)
	}
	o.member.FindLive = func(db *dbfile.Report) *restore.Live { return o.findLive(ctx, c, db) }

	if !o.member.KeepRevision {
		o.member.HighestRevision, err = src.HighestRevision(ctx)
		if err != nil {
			return err
		}
	}

	return o.source.TryCopies(c, src, func(src *source.Source) error { return o.restoreFrom(ctx, c, src) })
}

func (o *restoreOptions) restoreFrom(ctx context.Context, c *cmdline.Call, src *source.Source) error {
	in, err := src.Input(ctx, c.Progress("restore"))
	if err != nil {
		return fmt.Errorf("restore %s: %w", src.Name, err)
	}

	if o.member.SkipHashCheck {
		if err := option.CheckBareDB(ctx, c, src); err != nil {
			return err
		}
	}

	if c.DryRun {
		return o.printDryRun(ctx, c, src)
	}

	result, err := restore.Restore(ctx, in, o.member)
	if err != nil {
		err = withRepeatLine(c, withHostSetAside(err, dataDirOf(o.member)))
		return withoutKey(option.WithWAL(ctx, src, fmt.Errorf("restore %s: %w", src.Name, err)))
	}

	o.result.setContent(src, result.Report)
	o.result.Member = newRestoredMember(o.member, result)
	o.result.OldData = oldDataOf(o.member)

	serving := o.findServing(result)
	if o.render != "" {
		return o.printRendered(c, src, result, serving)
	}
	warnOfOwnEtcd(c, o.own, result.Report.StorageVersion)
	printRestored(c.Stdout, src, o, result)
	return o.printStart(ctx, c, src, result, serving)
}

func (o *restoreOptions) printDryRun(ctx context.Context, c *cmdline.Call, src *source.Source) error {
	name := src.Name
	revision := src.LogRevision()
	if src.Moment != nil { // only reading the db shows whether it contains the requested time or revision
		cut, err := src.Verify(ctx, "")
		if err != nil {
			return err
		}
		if err := errors.Join(cut.Checks.Err(), cut.Close()); err != nil {
			return err
		}
		if cut.Report != nil {
			revision = cut.Report.Revision
		}
	}
	if revision > 0 {
		name += fmt.Sprint(" at revision ", revision)
	}

	storage := o.storageVersion(ctx, c, src)
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := o.server().Check(storage); err != nil {
		return err
	}

	o.result.setSource(src, revision)
	c.Would("restore %s into %s; --preview compares the snapshot with the live cluster", name, dataDirOf(o.member))
	printUnknownVersion(c.Stdout, o.server(), storage)
	return nil
}

// complete fills in the remaining options for the member. With --kubernetes, it also checks that no apiserver is running.
func (o *restoreOptions) complete(ctx context.Context, c *cmdline.Call) (err error) {
	m := &o.member
	if o.target != "" {
		if err := o.useTarget(ctx, c); err != nil {
			return err
		}
	}

	m.PeerURLs = cmdline.SplitLists(o.peerURLs)
	m.InitialCluster = strings.Join(cmdline.SplitLists(m.InitialCluster), ",")
	m.Without, err = o.without.selection()
	if err != nil {
		return err
	}

	o.own = o.findOwnEtcd()
	if err := o.checkUnmanaged(); err != nil {
		return err
	}

	o.namesMembers = o.target != "" || slices.ContainsFunc(memberFlags, c.IsSet)
	if !o.namesMembers {
		o.useOwnMember()
	}
	o.completeRevision(c)

	if o.setAside {
		m.SetAside = option.AsideSuffix()
		if err := o.checkSetAside(c); err != nil {
			return err
		}
	}

	m.ServiceOwner = o.serviceOwner()
	if o.owner != "" {
		m.Owner, err = restore.ParseOwner(o.owner)
		if err != nil {
			return err
		}
	}

	if !o.kubernetes {
		if c.IsSet("apiserver") || c.IsSet("apiserver-stopped") {
			return fail.Usagef("--apiserver and --apiserver-stopped require --kubernetes")
		}
		return nil
	}

	if o.apiserverStopped {
		return nil
	}
	return restore.CheckNoAPIServer(ctx, o.apiserver)
}
