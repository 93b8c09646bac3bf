package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore/drill"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// rehearseOptions are the flags of restore rehearse.
type rehearseOptions struct {
	members          int
	etcd             string
	kubernetes, keep bool
	drill            bool
	apiserver        string
	encryption       string
	format           option.Format
	spoolDir         string
	moment           option.Moment
	source           option.Source
}

func rehearseCommand() *cli.Command {
	o := new(rehearseOptions)
	return &cli.Command{
		Name:  "rehearse",
		Usage: "test a restore in a temporary cluster, and compare every member with the snapshot",
		UsageText: `etcdha restore rehearse backup.db
etcdha restore rehearse latest --store /var/backups/etcd --members 3 --drill`,
		ArgsUsage: option.FileOrID,
		Flags: slices.Concat([]cli.Flag{
			&cli.IntFlag{Name: "members", Destination: &o.members, Value: 3, Usage: "`N` members: 1, 3 or 5"},
			option.EtcdFlag(&o.etcd),
			&cli.BoolFlag{
				Name:        "kubernetes",
				Destination: &o.kubernetes,
				Usage:       "also raise the revision, as a restore does",
			},
			&cli.StringFlag{Name: "kube-apiserver", Destination: &o.apiserver,
				Usage: "kube-apiserver `BINARY` to run against the temporary cluster, to check that it serves every object in the snapshot"},
			&cli.StringFlag{
				Name:        "encryption-config",
				Aliases:     []string{"encryption-provider-config"},
				Destination: &o.encryption,
				Usage:       "encryption configuration `FILE` that your kube-apiservers use; for --kube-apiserver",
			},
			&cli.BoolFlag{
				Name:        "drill",
				Destination: &o.drill,
				Usage:       "also simulate the loss of a follower, the leader and a majority, and recover each time",
			},
			&cli.BoolFlag{Name: "keep", Destination: &o.keep, Usage: "leave the cluster running until interrupted"},
			o.format.Flag(), option.SpoolFlag(&o.spoolDir),
		}, o.moment.Flags(), o.source.Flags()),
		Action: cmdline.Action(rehearse, o),
	}
}

func rehearse(ctx context.Context, c *cmdline.Call, o *rehearseOptions) error {
	etcd, err := cmdline.EtcdCommand(o.etcd)
	if err != nil {
		return err
	}
	src, err := o.moment.OpenOnly(ctx, c, &o.source)
	if err != nil {
		return err
	}

	// Use the configured number of members, except for a drill, which needs several members.
	if s := o.source.Store.Settings; s.Cluster != nil && !c.IsTyped("members", "drill") {
		if src.Backup != nil || !s.IsDefault {
			o.members = s.Cluster.Rehearsal.Members
		}
	}

	r := rehearsal.Options{
		Members: o.members, Command: etcd, Dir: o.spoolDir, Kubernetes: o.kubernetes,
		Now: cmdline.Now, Random: cmdline.Random, Log: c.Log,
	}
	if err := o.addAPIServer(&r); err != nil {
		return err
	}
	if o.drill {
		if o.keep {
			return fail.Usagef("--keep and --drill cannot be used together: --drill destroys the temporary cluster")
		}
		if err := drill.Add(&r); err != nil {
			return err
		}
	}

	var recovered time.Duration
	if o.format.ForPeople() {
		showRehearsal(c.Stdout, src, &r, &recovered)
	}
	if o.keep {
		r.Keep = func(ctx context.Context, cluster *throwaway.Cluster) error { return keep(ctx, c.Stdout, cluster) }
	}

	checks, logs, err := src.Rehearse(ctx, r)
	for _, name := range logs {
		c.Log.Info("kept the log of a member", "file", name)
	}
	if err != nil {
		return withoutKey(err)
	}

	// Record the result even after an interrupt, which is the normal way to end --keep.
	err = src.Record(context.WithoutCancel(ctx), snapshot.Report{
		Kind:   snapshot.ReportRehearsal,
		Time:   cmdline.Now(),
		Checks: checks,
		Etcdha: c.Version,
	})
	keysErr := source.CheckKeys(checks)
	err = errors.Join(err, keysErr)

	passed := checks.Err() == nil && keysErr == nil
	if done, jsonErr := o.format.Print(c.Stdout, console.ChecksOutput{Snapshot: src.Name, Passed: passed, Checks: checks}); done {
		return errors.Join(err, jsonErr)
	}

	if checks.ContentErr() == nil {
		fmt.Fprintf(c.Stdout, "\n%s with the snapshot in %.1f s. A real recovery also needs time to restart the control plane\n",
			console.Paint(c.Stdout, console.Green, "Restored and compared"), recovered.Seconds())
		flags := o.moment.Repeat(c, src) + o.source.Store.Repeat(c)
		console.PrintNext(c.Stdout, advice.Commandf("etcdha restore %s --target FILE --data-dir DIR%s", text.Quote(src.Name), flags))
	}
	return err
}

// addAPIServer adds the binary from --kube-apiserver to the rehearsal, if that flag is set.
func (o *rehearseOptions) addAPIServer(r *rehearsal.Options) (err error) {
	if o.apiserver == "" {
		if o.encryption != "" {
			return fail.Usagef("--encryption-config requires --kube-apiserver")
		}
		return nil
	}

	r.KubeAPIServer, err = cmdline.GivenCommand("kube-apiserver", o.apiserver)
	if err != nil || o.encryption == "" {
		return err
	}
	if _, err := os.Stat(o.encryption); err != nil {
		return fail.As(fail.ErrUsage, fmt.Errorf("--encryption-config: %w", err))
	}
	r.EncryptionConfig = o.encryption
	return nil
}

// showRehearsal makes the rehearsal print each stage when it ends. It stores in *recovered how long it took to restore the
// snapshot and compare the data. That time excludes two further stages: a restore with a raised revision, and the member
// failures that --drill simulates.
func showRehearsal(w io.Writer, src *source.Source, r *rehearsal.Options, recovered *time.Duration) {
	start := cmdline.Now()
	console.Printf(w, "Rehearsing %s with %s\n", src.Name, english.Plural(r.Members, "member", ""))
	r.OnCheck = func(check snapshot.Check) {
		console.PrintCheck(w, check)
		if !strings.HasPrefix(check.Name, "bumped") && !strings.HasPrefix(check.Name, "lost") {
			*recovered = cmdline.Now().Sub(start)
		}
	}
}

// keep prints how to connect to the cluster, and waits for the interrupt.
func keep(ctx context.Context, w io.Writer, cluster *throwaway.Cluster) error {
	config := cluster.Config()
	query := advice.Commandf("etcdctl --endpoints=%s \\\n    --cacert=%s --cert=%s --key=%s \\\n    get / --prefix --keys-only --limit=10",
		strings.Join(config.Endpoints, ","), text.Quote(config.CACert), text.Quote(config.Cert), text.Quote(config.Key))
	fmt.Fprintf(w, "\nThe temporary cluster is running. Press Ctrl-C to delete it. To query it:\n\n  %s\n", console.Unbroken(w, query.Hint()))
	if cluster.APIServer != nil {
		list := advice.Commandf("kubectl --kubeconfig=%s get all --all-namespaces", text.Quote(cluster.APIServer.Kubeconfig))
		console.Printf(w, "\n  %s\n", list)
	}

	<-ctx.Done()
	return nil
}
