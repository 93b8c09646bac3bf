package command

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// lookOptions are for a command that looks at the Kubernetes objects of a snapshot: a backup, a file, or one that is taken
// now.
type lookOptions struct {
	prefix   string // of kube-apiserver's keys
	now      bool
	spoolDir string
	source   sourceOptions
}

func (o *lookOptions) flags() []cli.Flag {
	return append([]cli.Flag{
		&cli.BoolFlag{Name: "now", Destination: &o.now, Usage: "take a snapshot of the running cluster first, and look at that; it is not stored"},
		etcdPrefixFlag(&o.prefix),
		spoolFlag(&o.spoolDir),
	}, o.source.flags()...)
}

func etcdPrefixFlag(prefix *string) cli.Flag {
	return &cli.StringFlag{Name: "etcd-prefix", Destination: prefix, Value: objects.DefaultPrefix, Usage: "`PREFIX` of kube-apiserver's keys: its --etcd-prefix"}
}

func namespaceFlag(namespace *string) cli.Flag {
	return &cli.StringFlag{Name: "namespace", Aliases: []string{"n"}, Destination: namespace, Action: cmdline.NotEmpty("namespace"), Usage: "only this `NAMESPACE`"}
}

// encryptionOption is the file with the keys of encryption at rest.
type encryptionOption string

func (o *encryptionOption) flag() cli.Flag {
	return &cli.StringFlag{Name: "encryption-config", Destination: (*string)(o), Action: cmdline.NotEmpty("encryption-config"), Usage: "`FILE` of kube-apiserver's --encryption-provider-config, for values that are encrypted at rest", EnvVars: []string{"ETCDHA_ENCRYPTION_CONFIG"}}
}

func (o *encryptionOption) read() (*kubernetes.Decrypter, error) {
	if *o == "" {
		return new(kubernetes.Decrypter), nil
	}
	return kubernetes.ReadEncryptionConfig(string(*o))
}

// splitArguments splits [FILE|ID] [TYPE[/NAME]]. A single argument is a FILE or ID if there is such a file, or if no type can
// be called so.
func splitArguments(args []string) (from, what string, err error) {
	switch len(args) {
	case 0:
		return "", "", nil
	case 1:
		if isSource(args[0]) {
			return args[0], "", nil
		}
		return "", args[0], nil
	case 2:
		return args[0], args[1], nil
	}
	return "", "", fail.Usagef("%d arguments: at most FILE|ID and TYPE[/NAME] are taken", len(args))
}

func isSource(arg string) bool {
	fi, err := os.Stat(arg)
	return err == nil && fi.Mode().IsRegular() || arg == snapshot.Latest || arg == snapshot.LatestRehearsed || arg == source.Now ||
		strings.HasSuffix(arg, ".db") || arg == "" || strings.ContainsRune("@./~0123456789", rune(arg[0]))
}

// looked is an open snapshot that was verified. The caller closes it.
type looked struct {
	*snapshot.Verification
	name  string
	close func() error

	atMoment bool // a log has led to the state that was chosen
}

// open opens the snapshot that from names, and verifies it. Without from, it is the newest backup, or the one that has the state.
func (o *lookOptions) open(ctx context.Context, c *cmdline.Call, from string, state *stateOptions) (*looked, error) {
	if o.now {
		if from != "" {
			return nil, fail.Usagef("--now takes a new snapshot: omit %s", from)
		}
		return o.take(ctx, c)
	}
	src, err := o.find(ctx, c, from, state)
	if err != nil {
		return nil, err
	}
	in, err := o.verify(ctx, c, src)
	if err == nil {
		in.atMoment = src.LogRevision() > 0
	}
	return in, err
}

// openHistory opens a snapshot for a command that needs only the DB, and of that only the changes since the newest compaction.
// If a backup can be read in parts, and that is much faster, the rest is not verified.
func (o *lookOptions) openHistory(ctx context.Context, c *cmdline.Call, src *source.Source) (*looked, error) {
	if !src.IsBackup() {
		return o.verify(ctx, c, src)
	}
	h, err := src.Catalog.OpenHistory(ctx, src.Backup, o.spoolDir)
	if errors.Is(err, snapshot.ErrWhole) {
		if err != snapshot.ErrWhole { //nolint:errorlint // a wrapped one has a cause
			c.Log.Info("a part of the backup cannot be read", "error", err)
		}
		return o.verify(ctx, c, src)
	}
	if err != nil {
		return nil, err
	}
	c.Log.Info("read only the parts of the backup that have its latest changes; the others were not verified", "read", console.Size(h.Read), "of", console.Size(src.Backup.Stored.Size))
	return &looked{Verification: &snapshot.Verification{DB: h.DB}, name: src.Name, close: h.Close}, nil
}

// verify refuses a damaged snapshot. A damaged report, hold or archive of files beside it is only a warning, as for a restore.
func (o *lookOptions) verify(ctx context.Context, c *cmdline.Call, src *source.Source) (*looked, error) {
	in, err := src.Verify(ctx, o.spoolDir)
	if err != nil {
		return nil, err
	}
	if in.Report != nil && !in.DB.HasDigest() { // it was copied from a data directory
		c.Log.Warn("the db has no digest: if it was copied while etcd ran, keys can be missing")
		if err := checkBare(ctx, c, src); err != nil {
			return nil, errors.Join(err, in.Close())
		}
		return &looked{Verification: in.Verification, name: src.Name, close: in.Close}, nil
	}
	if err := cmp.Or(in.Readable(), in.Checks.ContentErr()); err != nil {
		if in.DB != nil && !in.DB.HasDigest() {
			err = fail.WithHint(err, "a db that was copied while etcd ran is torn: take a snapshot, or stop etcd and copy the whole data directory")
		}
		return nil, errors.Join(err, in.Close())
	}
	if err := in.Checks.Err(); err != nil {
		c.Log.Warn("the snapshot is good, but something that is stored beside it is damaged", "error", err)
	}
	return &looked{Verification: in.Verification, name: src.Name, close: in.Close}, nil
}

func (o *lookOptions) find(ctx context.Context, c *cmdline.Call, from string, state *stateOptions) (*source.Source, error) {
	if from == "" && len(o.source.store.urls.Value()) == 0 {
		return nil, fail.WithHint(fail.Usagef("no snapshot given"), "name a FILE, give --store or set ETCDHA_STORE, or take a snapshot of the running cluster with --now")
	}
	if (from == "" || from == source.Now) && state.isGiven(c) {
		return state.moment.find(ctx, c, &o.source)
	}
	src, err := o.source.open(ctx, c, cmp.Or(from, snapshot.Latest))
	if err != nil || !state.isGiven(c) {
		return src, err
	}
	return state.moment.continued(ctx, c, &o.source, src)
}

// take takes a snapshot of the running cluster into a temporary file.
func (o *lookOptions) take(ctx context.Context, c *cmdline.Call) (*looked, error) {
	config, err := o.source.etcd.connection(ctx, c)
	if err != nil {
		return nil, err
	}
	cluster, err := snapshot.Connect(ctx, config, c.Log)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	member, err := chooseMember(ctx, cluster, &snapshot.Host{From: snapshot.FromAuto}, false)
	if err != nil {
		return nil, err
	}
	spool, err := snapshot.NewSpool(o.spoolDir)
	if err != nil {
		return nil, err
	}
	var v *snapshot.Verification
	_, err = snapshot.Save(ctx, snapshot.SaveOptions{
		Member: member, Out: spool, SpoolDir: o.spoolDir, LiveHash: snapshot.LiveOff,
		Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version, Progress: c.Progress("snapshot"),
	})
	if err == nil {
		v, err = snapshot.Verify(ctx, spool, spool.Size(), cmdline.Now)
	}
	if err != nil {
		return nil, errors.Join(err, spool.Close())
	}
	return &looked{Verification: v, name: "a snapshot of now", close: spool.Close}, nil
}
