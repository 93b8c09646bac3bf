package democmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

func (d *demo) save(ctx context.Context) error {
	dir := filepath.Join(d.live.Dir, "first-backup")
	store, err := kinds.Open(ctx, dir, true, storage.OpenOptions{Now: cmdline.Now, Random: cmdline.Random})
	if err != nil {
		return err
	}
	d.catalog = &snapshot.Catalog{Store: store, Cluster: "demo", Now: cmdline.Now}

	cluster, err := snapshot.Connect(ctx, d.live.Config(), d.Log)
	if err != nil {
		return err
	}
	defer cluster.Close()

	member, err := cluster.Choose(ctx, false)
	if err != nil {
		return err
	}

	var saved *snapshot.Saved
	_, err = d.client.writeDuring(ctx, "/demo/backup/", func() (err error) {
		saved, err = snapshot.Save(ctx, snapshot.SaveOptions{
			Member: member, Catalogs: []*snapshot.Catalog{d.catalog}, Now: cmdline.Now, Random: cmdline.Random, Log: d.Log, Version: d.Version,
		})
		return err
	})
	if err != nil {
		return err
	}

	d.backup = saved.Stores[0].Backup
	d.ok("%s from %s: %s, stored as %s", d.backup.ID, member.Name, console.Size(saved.Size), console.Size(d.backup.Stored.Size))
	console.PrintCheck(d.Stdout, saved.Stores[0].Check)
	console.PrintChecks(d.Stdout, saved.Checks)
	return nil
}

func (d *demo) rehearse(ctx context.Context) error {
	options := rehearsal.Options{
		Members: 3, Command: d.command, Dir: d.live.Dir, Now: cmdline.Now, Random: cmdline.Random, Log: d.Log,
		OnCheck: func(check snapshot.Check) { console.PrintCheck(d.Stdout, check) },
	}
	if !d.keep {
		options.Keep = d.disaster
	}

	checks, _, err := source.FromBackup(d.catalog, d.backup, cmdline.Now).Rehearse(ctx, options)
	if err != nil {
		return err
	}
	return checks.Err()
}

// disaster destroys the original cluster, and checks that the restored cluster serves the data of the backup.
func (d *demo) disaster(ctx context.Context, restored *throwaway.Cluster) error {
	d.live.Kill()
	for _, m := range d.live.Members {
		if err := os.RemoveAll(m.DataDir); err != nil {
			return err
		}
	}
	d.print(console.Red, "gone", "the first cluster is dead and its data removed")

	c, err := dial(restored)
	if err != nil {
		return err
	}
	defer c.Close()

	count, err := c.Get(ctx, "/", clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithRev(d.backup.Revision))
	if err != nil {
		return err
	}
	if count.Count != d.backup.TotalKeys {
		return fmt.Errorf("the restored cluster has %d keys, but the backup has %d", count.Count, d.backup.TotalKeys)
	}

	pod, err := c.Get(ctx, samplePod)
	if err != nil || len(pod.Kvs) != 1 {
		return errors.Join(fmt.Errorf("%s is missing", samplePod), err)
	}

	d.ok("the restored cluster serves all %d keys of the backup", count.Count)
	return nil
}
