package recovercmd

import (
	"context"
	"errors"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	clusterstatus "github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// lookCommand is what recover runs on each host.
func lookCommand() *cli.Command {
	o := new(lookAtHostOptions)
	return &cli.Command{
		Name: "look", Hidden: true, Usage: "print what this host shows, for recover",
		Flags:  append([]cli.Flag{&cli.BoolFlag{Name: "tried", Destination: &o.tried, Usage: "record that a recovery would succeed"}}, o.store.Flags()...),
		Action: cmdline.Action(lookAtHost, o),
	}
}

// lookAtHostOptions are the flags of recover look.
type lookAtHostOptions struct {
	tried bool
	store option.Store
}

// recordTried adds the record for which the audit looks.
func recordTried(ctx context.Context, c *cmdline.Call, o *option.Store) error {
	catalog, err := o.OpenCatalogToRead(ctx, c)
	if err != nil {
		return err
	}
	at := cmdline.Now().UTC().Truncate(time.Second)
	return catalog.AddJobRecord(ctx, snapshot.JobRecord{Job: string(clusterstatus.RecoveryTried), Slot: at},
		clusterstatus.Record{Format: snapshot.Format, Cluster: catalog.Cluster, Job: clusterstatus.RecoveryTried, Slot: at, Started: at, Finished: at, Passed: true, Etcdha: c.Version})
}

func lookAtHost(ctx context.Context, c *cmdline.Call, o *lookAtHostOptions) error {
	if o.tried {
		return recordTried(ctx, c, &o.store)
	}
	h := &recovery.Host{Clock: cmdline.Now()}
	var catalog *snapshot.Catalog
	var backups []*snapshot.Backup
	var err error
	if len(o.store.URLs.Value()) > 0 { // before the members, which can then not be older
		if catalog, backups, err = findBackups(ctx, c, &o.store); err == nil {
			h.Backup, err = recovery.ObserveBackup(ctx, catalog, backups)
		}
		if err != nil {
			h.BackupErr = err.Error()
		}
	}
	if err := h.Observe(ctx); err != nil {
		return err
	}
	if h.LacksMembers() {
		if in, err := new(option.DB).OpenHistory(ctx, c, source.FromBackup(catalog, backups[0], cmdline.Now)); err == nil {
			h.Others = append(h.Others, recovery.NeighboursIn(ctx, in.DB)...)
			_ = in.Close()
		}
	}
	_, err = option.JSON.Print(c.Stdout, h)
	return err
}

// findBackups returns the newest trusted backup in the only store, and all later ones.
func findBackups(ctx context.Context, c *cmdline.Call, o *option.Store) (*snapshot.Catalog, []*snapshot.Backup, error) {
	catalog, err := o.OpenCatalogToRead(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	since, err := catalog.SinceTrusted(ctx)
	if err == nil && len(since) == 0 {
		err = errors.New("the store has no backup of this cluster")
	}
	return catalog, since, err
}
