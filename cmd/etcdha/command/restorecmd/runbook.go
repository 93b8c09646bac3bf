package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/restore/runbook"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// runbookOptions are the flags of restore runbook.
type runbookOptions struct {
	check    bool
	service  string
	etcd     string
	spoolDir string
	source   option.Source

	newest *source.Source // the backup that the runbook names
}

func runbookCommand() *cli.Command {
	o := new(runbookOptions)
	o.source.Store.Need = option.Optional
	return &cli.Command{
		Name:  "runbook",
		Usage: "print this cluster's recovery steps for each kind of disaster",
		UsageText: `etcdha restore runbook --store /var/backups/etcd > new && mv new runbook.md
etcdha restore runbook --store /var/backups/etcd --check`,
		Description: `The command reads the running cluster and its store, and prints Markdown. If the cluster is
down, it prints the newest runbook that the daemon has stored. Keep a copy outside the
cluster.

With --check, the runbook's commands are tested on a temporary cluster with the newest backup.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.BoolFlag{Name: "check", Destination: &o.check,
				Usage: "test the runbook: simulate member failures in a temporary cluster, and run the recovery commands"},
			&cli.StringFlag{
				Name:        "service",
				Destination: &o.service,
				Action:      cmdline.OneOf("service", membership.RenderStaticPod, membership.RenderSystemd),
				Usage:       "`FORM` in which the hosts run etcd: static-pod or systemd (default: as on this host)",
			},
			option.EtcdFlag(&o.etcd), option.SpoolFlag(&o.spoolDir),
		}, o.source.Flags()),
		Action: cmdline.Action(writeRunbook, o),
	}
}

func writeRunbook(ctx context.Context, c *cmdline.Call, o *runbookOptions) error {
	book, err := o.observe(ctx, c)
	if err != nil {
		return o.writeStored(ctx, c, err)
	}

	book.Name = fmt.Sprintf("%x", book.ID)
	if err := o.addStore(ctx, c, book); err != nil {
		if o.check || !o.source.Store.IsImplied() || ctx.Err() != nil {
			return err
		}
		c.Log.Warn("cannot read the backups, so the runbook will not explain how to restore one", "error", err, "hint", fail.Hint(err))
	}

	if o.check {
		return o.rehearse(ctx, c, book)
	}
	return book.Write(console.DataWriter(c.Stdout))
}

// writeStored prints the newest runbook that the daemon has stored. clusterErr says why the cluster does not answer,
// and is returned if no runbook can be printed.
func (o *runbookOptions) writeStored(ctx context.Context, c *cmdline.Call, clusterErr error) error {
	if o.check || errors.Is(clusterErr, fail.ErrUsage) || ctx.Err() != nil {
		return clusterErr
	}

	stored, err := o.readStored(ctx, c)
	if _, asks := errors.AsType[*snapshot.LineagesError](err); asks {
		return fail.ReplaceHint(err, "the cluster is not responding; select its lineage with --cluster NAME/LINEAGE")
	}
	if errors.Is(err, snapshot.ErrUnsignedRunbook) {
		return fail.ReplaceHint(errors.Join(clusterErr, err), "to print that runbook, whose commands may be forged, add --verify-key none")
	}
	if err != nil {
		return clusterErr
	}

	c.Log.Warn("the cluster is not responding: printing the newest runbook in the store", "error", clusterErr)
	_, err = console.DataWriter(c.Stdout).Write(stored)
	return err
}

// readStored returns the stored runbook of the lineage that a restore would choose. It prefers the store that has the
// newest backup.
func (o *runbookOptions) readStored(ctx context.Context, c *cmdline.Call) ([]byte, error) {
	stores, err := o.source.OpenStores(ctx, c)
	if err != nil {
		return nil, err
	}
	newest, err := o.source.Choose(ctx, c, source.Query{Ref: snapshot.Latest, Tolerant: true})
	if _, asks := errors.AsType[*snapshot.LineagesError](err); asks {
		return nil, err
	}

	read := func(ctx context.Context, s source.Store) ([]byte, error) {
		own := *s.Catalog
		if newest != nil {
			own.Lineage = newest.Backup.Cluster.Lineage
		}
		return own.Runbook(ctx)
	}
	if newest != nil {
		if stored, err := read(ctx, newest.Store); err == nil || errors.Is(err, snapshot.ErrUnsignedRunbook) {
			return stored, err
		}
	}

	all, err := source.Read(ctx, stores, read)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

func (o *runbookOptions) observe(ctx context.Context, c *cmdline.Call) (*runbook.Cluster, error) {
	config, err := o.source.Etcd.Config(ctx, c)
	if err != nil {
		return nil, err
	}
	m := &option.Cluster{Client: option.ConnectMembers(config), Endpoints: config.Endpoints}
	defer m.Client.Close()

	seen, err := m.Observe(ctx)
	if err != nil {
		return nil, option.WithRecoveryOrder(err, m.Endpoints)
	}
	if !seen.HasQuorum {
		return nil, fail.WithHint(errors.New("cannot generate the runbook: the cluster has no quorum"),
			"docs/disasters.md has recovery steps for any cluster; begin with: %s", advice.MemberStatus)
	}

	book, err := runbook.Observe(ctx, seen, m.Client.Registry(m.Endpoints))
	if err != nil {
		return nil, err
	}
	book.Written = cmdline.Now()
	book.Version = c.Version
	book.AddHosts(o.service, "", config)
	return book, nil
}

// addStore adds the stores and the newest backup to the runbook, if a store is given.
func (o *runbookOptions) addStore(ctx context.Context, c *cmdline.Call, book *runbook.Cluster) error {
	if len(o.source.Store.URLs.Value()) == 0 {
		c.Log.Warn("no store was specified, so the runbook will not explain how to restore a backup")
		return nil
	}

	stores, err := o.source.OpenStores(ctx, c)
	if err != nil {
		return err
	}
	if err := book.AddStores(o.describeStores(stores.Open[0].Catalog.Cluster)); err != nil {
		return err
	}

	listed, err := source.Read(ctx, stores, func(ctx context.Context, s source.Store) ([]snapshot.Listing, error) {
		return s.Catalog.Index(ctx)
	})
	if err != nil {
		return err
	}
	if len(slices.Concat(listed...))+len(stores.Failed) == 0 {
		c.Log.Warn("the store has no backups, so the runbook will not explain how to restore one",
			"store", stores.Open[0].Catalog.Store.String())
		o.source.Store.WarnOfNearby(ctx, c, stores.Open...)
		return nil
	}

	o.newest, err = o.source.OpenBackup(ctx, c, snapshot.Latest)
	if err != nil {
		return err
	}
	catalogs := []*snapshot.Catalog{o.newest.Catalog}
	for _, other := range o.newest.Choice.Copies {
		catalogs = append(catalogs, other.Catalog)
	}
	return book.AddBackup(ctx, o.newest.Backup, catalogs...)
}

// describeStores returns the settings that other hosts need to open the same backups. The result contains no secrets.
func (o *runbookOptions) describeStores(cluster string) runbook.Stores {
	from := &o.source.Store
	s := runbook.Stores{Cluster: cluster, Identities: from.Identities.Value(), VerifyKeys: from.VerifyKeyFiles()}
	for _, url := range from.URLs.Value() {
		s.URLs = append(s.URLs, from.WithParams(url))
	}

	if configured := from.Settings.Cluster; configured != nil {
		keys := configured.Encryption
		s.Recipients = keys.RecipientFlags()
		s.RecipientsFiles = keys.RecipientsFiles
		s.SignKey = keys.SignKeyFile
	}

	s.Config = namedCredentials(from)
	if o.check && from.Settings.File == "" { // --check runs the commands here, and they must not read another configuration
		s.Config = os.DevNull
	} else if o.check && from.IsImplied() {
		s.Config = from.Settings.File
	}
	return s
}

// rehearse runs the runbook's commands on a throwaway cluster.
func (o *runbookOptions) rehearse(ctx context.Context, c *cmdline.Call, book *runbook.Cluster) error {
	if book.Installer != nil {
		return fail.WithHint(fail.Usagef("--check cannot test the recovery commands for a cluster managed by %s", book.Installer.Name),
			"to test the backup: %s", advice.Command("etcdha restore rehearse latest --kubernetes"))
	}
	if book.Backup == nil {
		return fail.WithHint(fail.Usagef("--check needs a backup"), "give --store, or set ETCDHA_STORE")
	}

	etcd, err := cmdline.EtcdCommand(o.etcd)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}

	src := o.newest
	r := rehearsal.Options{
		Members: sizeOf(len(book.Members)),
		Command: etcd,
		Dir:     o.spoolDir,
		Now:     cmdline.Now,
		Random:  cmdline.Random,
		Log:     c.Log,
	}
	book.AddCheck(&r, self)
	console.Printf(c.Stdout, "Running the runbook for %s on a temporary cluster with %s\n",
		src.Name, english.Plural(r.Members, "member", ""))
	r.OnCheck = func(check snapshot.Check) { console.PrintCheck(c.Stdout, check) }

	checks, logs, err := src.Rehearse(ctx, r)
	for _, name := range logs {
		c.Log.Info("kept the log of a member", "file", name)
	}
	if err != nil {
		return err
	}

	if err := checks.ContentErr(); err != nil {
		return err
	}
	if err := checks.Err(); err != nil {
		return err
	}

	flags := option.RepeatConnection(c) + o.source.Store.Repeat(c)
	console.PrintNext(c.Stdout, advice.Commandf("etcdha restore runbook%s > new && mv new runbook.md", flags))
	return nil
}

// sizeOf returns the size of the throwaway cluster (1, 3 or 5) that best matches the fault tolerance of n members.
func sizeOf(n int) int {
	switch {
	case n < 3:
		return 1
	case n < 5:
		return 3
	}
	return 5
}
