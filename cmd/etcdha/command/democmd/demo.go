// Package democmd has etcdha demo, which shows a backup, its rehearsal and a recovery on temporary clusters.
package democmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Command returns etcdha demo.
func Command() *cli.Command {
	etcd := new(string)
	run := cmdline.Action(runDemo, etcd)
	return &cli.Command{
		Name:      "demo",
		Usage:     "run a demonstration on a throwaway cluster: backup, rehearsal, disaster",
		UsageText: "etcdha demo",
		Flags:     []cli.Flag{option.EtcdFlag(etcd)},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return cmdline.Group(c)
			}
			return run(c)
		},
	}
}

// demo runs the demonstration. All its files are in one directory with mode 0700, which
// is removed at the end.
type demo struct {
	*cmdline.Call
	dir     string
	command []string
	started time.Time

	live    *throwaway.Cluster
	cluster *snapshot.Cluster
	writer  *demoWriter
	catalog *snapshot.Catalog
	backup  *snapshot.Backup
}

func runDemo(ctx context.Context, c *cmdline.Call, etcd *string) (err error) {
	d := &demo{Call: c, started: cmdline.Now()}
	if d.command, err = cmdline.EtcdCommand(*etcd); err != nil {
		return err
	}
	throwaway.Sweep(os.TempDir())
	dir, err := throwaway.NewDir("")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	d.dir = dir.Path
	console.Printf(d.Stdout, "etcdha demo: a real etcd cluster, a backup, the proof that it restores, and a disaster.\nNothing outside %s is touched, and that is removed at the end.\n", d.dir)
	defer func() { err = errors.Join(err, d.close()) }()
	for _, step := range []struct {
		title string
		run   func(context.Context) error
	}{
		{"A cluster of three members, each a process of its own, with mutual TLS", d.startCluster},
		{"What a Kubernetes control plane would have written", d.writeData},
		{"A backup, while writes go on", d.save},
		{"The verification ladder, with every live member", d.verify},
		{"A rehearsal: restored into a second cluster, then the first one is destroyed", d.rehearse},
	} {
		fmt.Fprintf(d.Stdout, "\n%s %s\n", console.Paint(d.Stdout, console.Faint, fmt.Sprintf("[%5.1fs]", cmdline.Now().Sub(d.started).Seconds())), step.title)
		if err := step.run(ctx); err != nil {
			return err
		}
	}
	d.farewell()
	return nil
}

func (d *demo) line(format string, args ...any) {
	fmt.Fprintf(d.Stdout, "  %s  %s\n", console.Paint(d.Stdout, console.Green, "ok  "), fmt.Sprintf(format, args...))
}

func (d *demo) startCluster(ctx context.Context) error {
	var err error
	d.live, err = throwaway.New(throwaway.Options{
		Parent: d.dir, Members: 3, Command: d.command, Token: "demo", Quota: 2 << 30, Now: cmdline.Now,
	})
	if err != nil {
		return err
	}
	if err := d.live.Start(ctx); err != nil {
		return err
	}
	if d.cluster, err = snapshot.Connect(ctx, d.live.Config(), d.Log); err != nil {
		return err
	}
	for _, m := range d.cluster.Members {
		d.line("%-4s %x  %s  etcd %s, %s", m.Name, m.ID, m.Endpoint, m.Status.Version, console.Role(m))
	}
	return nil
}

func (d *demo) writeData(ctx context.Context) error {
	client, err := d.dial(d.live)
	if err != nil {
		return err
	}
	d.writer = &demoWriter{client: client}
	summary, err := d.writer.fill(ctx)
	if err == nil {
		d.line("%s", summary)
	}
	return err
}

// dial connects to all members, so that writes continue when one is lost.
func (d *demo) dial(cluster *throwaway.Cluster) (*clientv3.Client, error) {
	config := cluster.Config()
	client, err := config.Dial(config.Endpoints[0])
	if err == nil {
		client.SetEndpoints(config.Endpoints...)
	}
	return client, err
}

func (d *demo) save(ctx context.Context) error {
	store, err := kinds.Open(ctx, filepath.Join(d.dir, "backups"), true, storage.OpenOptions{Now: cmdline.Now, Random: cmdline.Random})
	if err != nil {
		return err
	}
	d.catalog = &snapshot.Catalog{Store: store, Cluster: "demo", Now: cmdline.Now}
	member, err := d.cluster.Choose(ctx, false)
	if err != nil {
		return err
	}
	stopWrites := d.writer.keepWriting(ctx)
	saved, err := snapshot.Save(ctx, snapshot.SaveOptions{
		Member: member, Catalogs: []*snapshot.Catalog{d.catalog}, Now: cmdline.Now, Random: cmdline.Random, Log: d.Log, Version: d.Version,
	})
	writes, writeErr := stopWrites()
	if err = errors.Join(err, writeErr); err != nil {
		return err
	}
	d.backup = saved.Stores[0].Backup
	console.PrintCheck(d.Stdout, saved.Stores[0].Check)
	console.PrintChecks(d.Stdout, saved.Checks)
	d.line("%s, streamed from %s, a %s", d.backup.ID, member.Name, console.Role(member))
	d.line("revision %d, %d keys, %s stored as %s; %d writes were acknowledged meanwhile",
		saved.Report.Revision, saved.Report.TotalKeys, console.Size(saved.Size), console.Size(d.backup.Stored.Size), writes)
	return nil
}

func (d *demo) verify(ctx context.Context) error {
	v, spool, err := d.catalog.VerifyBackup(ctx, d.backup, "", cmdline.Now)
	if err != nil {
		return err
	}
	if spool != nil {
		defer spool.Close()
		v.Checks = append(v.Checks, d.cluster.Live(ctx, v.DB, v.Report, 0, true, cmdline.Now)...)
	}
	console.PrintChecks(d.Stdout, v.Checks)
	report := snapshot.Report{Kind: snapshot.ReportVerification, Time: cmdline.Now(), Checks: v.Checks, Etcdha: d.Version}
	return errors.Join(v.Checks.Err(), d.catalog.AddReport(ctx, d.backup, report))
}

func (d *demo) rehearse(ctx context.Context) error {
	checks, _, err := source.FromBackup(d.catalog, d.backup, cmdline.Now).Rehearse(ctx, rehearsal.Options{
		Members: 3, Command: d.command, Dir: d.dir, Now: cmdline.Now, Random: cmdline.Random, Log: d.Log,
		OnCheck: func(check snapshot.Check) { console.PrintCheck(d.Stdout, check) },
		Keep:    d.disaster,
	})
	if err != nil {
		return err
	}
	report := snapshot.Report{Kind: snapshot.ReportRehearsal, Time: cmdline.Now(), Checks: checks, Etcdha: d.Version}
	return errors.Join(checks.Err(), d.catalog.AddReport(ctx, d.backup, report))
}

// disaster destroys the first cluster while the restored one runs, and shows
// what the restored one holds.
func (d *demo) disaster(ctx context.Context, restored *throwaway.Cluster) error {
	dir := d.live.Dir
	if err := d.close(); err != nil {
		return err
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("the first cluster is still there: %w", err)
	}
	fmt.Fprintf(d.Stdout, "  %s  the first cluster is dead and its data removed\n", console.Paint(d.Stdout, console.Red, "gone"))
	client, err := d.dial(restored)
	if err != nil {
		return err
	}
	defer client.Close()
	count, err := client.Get(ctx, "/registry/", clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithRev(d.backup.Revision))
	if err != nil {
		return err
	}
	if count.Count != d.backup.TotalKeys {
		return fmt.Errorf("%d keys are left of %d", count.Count, d.backup.TotalKeys)
	}
	pod, err := client.Get(ctx, demoPod)
	if err != nil || len(pod.Kvs) != 1 {
		return errors.Join(fmt.Errorf("%s is missing", demoPod), err)
	}
	d.line("the restored cluster holds all %d keys; %s is alive, %d bytes, revision %d", count.Count, demoPod, len(pod.Kvs[0].Value), pod.Kvs[0].ModRevision)
	return nil
}

// close ends the first cluster if it still runs.
func (d *demo) close() error {
	if d.writer != nil {
		_ = d.writer.client.Close()
	}
	if d.cluster != nil {
		d.cluster.Close()
	}
	live := d.live
	d.writer, d.cluster, d.live = nil, nil, nil
	if live == nil {
		return nil
	}
	return live.Close()
}

func (d *demo) farewell() {
	fmt.Fprintf(d.Stdout, "\n%s in %.1f s. The same on your own cluster:\n\n", console.Paint(d.Stdout, console.Green, "Done"), cmdline.Now().Sub(d.started).Seconds())
	connect := "--endpoints https://127.0.0.1:2379 --cacert ca.crt --cert client.crt --key client.key"
	for _, line := range []string{
		"export ETCDHA_STORE=/var/backups/etcd",
		"etcdha snapshot save --store $ETCDHA_STORE \\\n    " + connect,
		"etcdha snapshot list",
		"etcdha snapshot verify latest --live=all \\\n    " + connect,
		"etcdha restore rehearse latest --kubernetes",
	} {
		fmt.Fprintf(d.Stdout, "  %s\n", line)
	}
	fmt.Fprintf(d.Stdout, "\n%s\n", console.Paint(d.Stdout, console.Faint, "On a kubeadm control-plane node the connection flags can be omitted."))
}
