// Package democmd has etcdha demo, which shows a backup, a change of members and a recovery on temporary clusters.
//
// Each step calls the code that the real commands call. The demo only stands in for their surroundings: the hosts that start etcd, the
// kube-apiserver that writes to it, and the chat service that receives alerts.
package democmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot"
)

// stepTimeout limits one step of the demo. It is generous, even for a busy host.
const stepTimeout = 5 * time.Minute

// demoOptions are the flags of demo.
type demoOptions struct {
	etcd string
	keep bool
}

// Command returns etcdha demo.
func Command() *cli.Command {
	o := new(demoOptions)
	return &cli.Command{
		Name:      "demo",
		Usage:     "run a demonstration on a throwaway cluster",
		UsageText: "etcdha demo\netcdha demo --keep",
		Description: `The demo takes a backup, replaces a failed member, changes the manifest of a
kube-apiserver, and restores the backup. It removes all its files when it ends.
docs/first-steps.md is a tutorial for the cluster that --keep leaves running.`,
		Flags: []cli.Flag{
			&cli.BoolFlag{
				Name:        "keep",
				Destination: &o.keep,
				Usage:       "leave the cluster running until interrupted, and print its variables",
			},
			option.EtcdFlag(&o.etcd),
		},
		Action: cmdline.Action(runDemo, o),
	}
}

// demo runs the demonstration. All its files are in the directory of its cluster.
type demo struct {
	*cmdline.Call
	*demoOptions
	command []string // the command that starts etcd

	live    *throwaway.Cluster
	client  client
	catalog *snapshot.Catalog
	backup  *snapshot.Backup
}

func runDemo(ctx context.Context, c *cmdline.Call, o *demoOptions) (err error) {
	d := &demo{Call: c, demoOptions: o}
	d.command, err = cmdline.EtcdCommand(o.etcd)
	if err != nil {
		return err
	}

	throwaway.Sweep(os.TempDir())
	d.live, err = throwaway.New(throwaway.Options{
		Members: 3, Command: d.command, Token: "demo", Quota: 2 << 30, Now: cmdline.Now,
		ValidFor: 365 * duration.Day, // long enough to avoid an expiry warning from etcdha status
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.live.Close()) }()

	d.client, err = dial(d.live)
	if err != nil {
		return err
	}
	defer d.client.Close()

	if err := d.runSteps(ctx); err != nil {
		return err
	}
	if d.keep {
		return d.keepRunning(ctx)
	}

	console.Printf(d.Stdout, "\n  %s\n  %s\n  %s\n",
		advice.Command("etcdha demo --keep                     # try the commands yourself"),
		advice.Command("etcdha snapshot save --store DIR       # on a control-plane node: one backup"),
		advice.Command("etcdha init --store s3://backups/etcd  # or backups on a schedule"))
	return nil
}

func (d *demo) runSteps(ctx context.Context) error {
	started := cmdline.Now()
	for i, step := range []struct {
		title string
		run   func(context.Context) error
	}{
		{"Start three etcd members in a temporary directory", d.startCluster},
		{"Take a backup while a client writes", d.save},
		{"Lose m3, and try to remove the wrong member", d.refuseRemoval},
		{"Replace m3 with m4 while a client writes", d.replaceMember},
		{"Point the manifest of a kube-apiserver at the new member", d.rewire},
		{"Restore the backup into a second cluster", d.rehearse},
	} {
		console.Printf(d.Stdout, "%d. %s\n", i+1, step.title)
		limited, cancel := context.WithTimeout(ctx, stepTimeout)
		err := step.run(limited)
		cancel()
		if err != nil {
			return err
		}
		fmt.Fprintln(d.Stdout)
	}

	fmt.Fprintf(d.Stdout, "%s in %.1f s.\n", console.Paint(d.Stdout, console.Green, "Done"), cmdline.Now().Sub(started).Seconds())
	return nil
}

func (d *demo) ok(format string, args ...any) {
	d.print(console.Green, "ok", fmt.Sprintf(format, args...))
}

// print prints a line with a mark, in the columns of [console.PrintCheck].
func (d *demo) print(colour, mark, line string) {
	console.Printf(d.Stdout, "  %s  %s\n", console.Paint(d.Stdout, colour, fmt.Sprintf("%-4s", mark)), line)
}

func (d *demo) startCluster(ctx context.Context) error {
	if err := d.live.Start(ctx); err != nil {
		return err
	}

	cluster, err := snapshot.Connect(ctx, d.live.Config(), d.Log)
	if err != nil {
		return err
	}
	defer cluster.Close()

	for _, m := range cluster.Members {
		d.ok("%s  %s  etcd %s, %s", m.Name, m.Endpoint, m.Status.Version, console.Role(m))
	}

	if err := d.client.fill(ctx); err != nil {
		return fmt.Errorf("write the Kubernetes objects: %w", err)
	}
	d.ok("wrote %d Pods with Secrets and Events; deleted the ConfigMap greeting", apps)
	return d.writeManifest()
}
