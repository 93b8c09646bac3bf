package recovercmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
	"github.com/etcdha/etcdha/restore/recovery/observe"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	clusterstatus "github.com/etcdha/etcdha/status"
)

// observeCommand returns the hidden "recover look" command, which a recovery runs on each host to read its state.
func observeCommand() *cli.Command {
	o := new(observeOptions)

	o.store.Need = option.Optional
	return &cli.Command{
		Name: "look", Hidden: true, Usage: "print the state of this host (used by etcdha recover)",
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "tried", Destination: &o.tried, Usage: "record in the store that the recovery check passed"},
			&cli.BoolFlag{Name: "copy", Destination: &o.copies, Usage: "copy the newest backup to the stores that lack it"},
			&cli.BoolFlag{Name: "witnesses", Destination: &o.witnesses, Usage: "print only whether the cluster serves elsewhere"},
			&cli.BoolFlag{Name: "nodes", Destination: &o.nodes, Usage: "print only the Nodes"},
			&cli.BoolFlag{Name: "public-address", Destination: &o.public,
				Usage: "print only which cluster answers at the controlPlaneEndpoint"},
			&cli.StringFlag{Name: "query", Destination: &o.query, Value: "{}", Usage: "additional information to collect, as `JSON`"},
		}, o.store.Flags()...),
		Action: cmdline.UrgentAction(observeHost, o),
	}
}

// observeOptions are the flags of "recover look".
type observeOptions struct {
	tried     bool
	copies    bool
	nodes     bool
	public    bool
	witnesses bool
	query     string
	store     option.Store
}

// recordSuccess runs [recordTried] on a host that can read the store. A failure is only a warning.
func recordSuccess(ctx context.Context, c *cmdline.Call, v *recovery.View, hosts *fleet.Fleet) {
	if err := hosts.RecordTried(ctx, v.Readers()[0]); err != nil {
		c.Log.Warn("cannot record the result in the store, so etcdha audit will not know that a recovery works", "error", err)
	}
}

// recordTried records in the store that a recovery or its dry run has succeeded. "etcdha audit" reads this record.
func recordTried(ctx context.Context, c *cmdline.Call, o *option.Store) error {
	stores, err := o.OpenAll(ctx, c, 0)
	if err != nil {
		return err
	}

	catalog := stores.Open[0].Catalog
	at := cmdline.Now().UTC().Truncate(time.Second)
	return catalog.AddJobRecord(ctx, snapshot.JobRecord{Job: string(clusterstatus.RecoveryTried), Slot: at},
		clusterstatus.Record{
			Format: snapshot.Format, Cluster: catalog.Cluster, Job: clusterstatus.RecoveryTried,
			Slot: at, Started: at, Finished: at, Passed: true, Etcdha: c.Version,
		})
}

func observeHost(ctx context.Context, c *cmdline.Call, o *observeOptions) error {
	if o.copies {
		return copyNewest(ctx, c, &o.store)
	}
	if o.tried {
		return recordTried(ctx, c, &o.store)
	}
	if o.witnesses {
		return printWitnesses(ctx, c, &o.store)
	}

	if o.public {
		_, err := option.JSON.Print(c.Stdout, observe.Endpoint(ctx, host.AdminKubeconfig()))
		return err
	}

	if o.nodes {
		nodes, err := observe.Nodes(ctx, o.store.Settings.Client())
		if err == nil {
			_, err = option.JSON.Print(c.Stdout, nodes)
		}
		return err
	}

	var q recovery.Query
	if err := json.Unmarshal([]byte(o.query), &q); err != nil {
		return fail.Usagef("--query: %v", err)
	}

	// Read the stores before the members, so that the backup cannot be newer than the members' state.
	backup, backupErr := readStores(ctx, c, &o.store, q)
	h, err := observe.Host(ctx, q, o.store.Settings.Client(), cmdline.Now)
	if err != nil {
		return err
	}
	h.Service = serviceOfHost(ctx)

	h.Backup = backup
	if backupErr != nil {
		h.Backup = nil
		h.BackupErr = backupErr.Error()
		_, h.IsNameShared = errors.AsType[*snapshot.LineagesError](backupErr)
		hint := fail.Hint(backupErr)
		h.BackupHint, h.BackupCommands = hint.Text, hint.Commands
	}

	_, err = option.JSON.Print(c.Stdout, h)
	return err
}

func printWitnesses(ctx context.Context, c *cmdline.Call, o *option.Store) error {
	read := func(ctx context.Context) (source.Pulse, error) {
		ctx, cancel := context.WithTimeout(ctx, impliedLimit/4)
		defer cancel()
		return timer.Within(ctx, c.Log, 0, func() (source.Pulse, error) {
			stores, err := o.OpenAll(ctx, c, 0)
			if err != nil {
				return source.Pulse{}, err
			}
			return stores.Pulse(ctx)
		})
	}

	watch := observe.Watch{Kubeconfig: host.AdminKubeconfig(), Read: read, Now: cmdline.Now, Patience: source.PulseGap}
	_, err := option.JSON.Print(c.Stdout, watch.Ask(ctx))
	return err
}

// impliedLimit is the timeout for reading stores that the user did not name explicitly. It keeps a hanging store from
// blocking a recovery that may not need it.
const impliedLimit = 2 * time.Minute

// readStores returns the backup that a restore would use, or nil if no store is configured.
func readStores(ctx context.Context, c *cmdline.Call, o *option.Store, q recovery.Query) (*recovery.Backup, error) {
	if len(o.URLs.Value()) == 0 {
		return nil, nil
	}

	if q.StoresAreImplied {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, impliedLimit)
		defer cancel()
	}

	return timer.Within(ctx, c.Log, time.Second, func() (*recovery.Backup, error) {
		stores, err := o.OpenAll(ctx, c, 0)
		if err != nil {
			return nil, err
		}

		b, err := observe.Backup(ctx, stores, o.URLs.Value(), q)
		if err != nil {
			return nil, o.WithNearby(ctx, c, err, stores.Open...)
		}

		b.Installation = installationOf(ctx, stores, o.URLs.Value()[b.Store.Index], b)
		return b, nil
	})
}

// copyNewest copies the first backup of a restored cluster to all stores. If each store got a separately saved backup, each
// store would assign the restored cluster a different lineage (the ID of its new history).
func copyNewest(ctx context.Context, c *cmdline.Call, o *option.Store) error {
	stores, err := o.OpenAll(ctx, c, 0)
	if err != nil {
		return err
	}
	newest, err := stores.Choose(ctx, source.Query{Ref: snapshot.Latest, Unattended: true, AnyLineage: true})
	if err != nil {
		return err
	}

	for _, to := range stores.Open {
		copying := snapshot.CopyOptions{AllowsPlain: o.AllowsPlainCopies(to.Catalog.Store.String())}
		_, copyErr := newest.Catalog.Copy(ctx, newest.Backup, to.Catalog.Store, copying)
		err = errors.Join(err, copyErr)
	}
	// Report the stores that could not be opened. Do not try to copy to them, because each attempt would wait for the store
	// again.
	for _, failed := range stores.Failed {
		err = errors.Join(err, failed.Reason)
	}
	return err
}

// inspectOptions are the flags of the "recover inspect" command.
type inspectOptions struct {
	spoolDir string
	moment   option.Moment
	source   option.Source
}

// inspectCommand returns the hidden "recover inspect" command. A recovery runs it on the host that has the snapshot to restore.
func inspectCommand() *cli.Command {
	o := new(inspectOptions)
	return &cli.Command{
		Name: "inspect", Hidden: true, Usage: "verify a snapshot and print its cluster's identity (used by etcdha recover)",
		ArgsUsage: option.FileOrID,
		Flags:     slices.Concat([]cli.Flag{option.SpoolFlag(&o.spoolDir)}, o.moment.Flags(), o.source.Flags()),
		Action:    cmdline.UrgentAction(inspect, o),
	}
}

func inspect(ctx context.Context, c *cmdline.Call, o *inspectOptions) error {
	src, err := o.moment.OpenOnly(ctx, c, &o.source)
	if err != nil {
		return err
	}

	in, err := src.Verify(ctx, o.spoolDir)
	if err != nil {
		return err
	}
	defer in.Close()

	content, err := contentOf(ctx, src, in)
	if err == nil {
		_, err = option.JSON.Print(c.Stdout, content)
	}
	return err
}

func contentOf(ctx context.Context, src *source.Source, in *source.Opened) (*recovery.Content, error) {
	err := in.Readable()
	if err == nil {
		err = in.Checks.ContentErr()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", src.Name, err)
	}

	content, err := observe.Content(ctx, in.DB, in.Report)
	if err != nil {
		return nil, err
	}
	return content, observe.AddKeys(ctx, content, src, in)
}
