package option

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// DB has the flags of a command that looks at the Kubernetes objects of a snapshot: a backup, a file, a data directory, or a new
// snapshot of the running cluster.
type DB struct {
	Prefix   Prefix
	Now      bool
	spoolDir string
	Source   Source
}

// Flags returns --now, --etcd-prefix, --spool-dir, and the flags of the source.
func (o *DB) Flags() []cli.Flag {
	if o.Source.Store.Need == nil {
		o.Source.Store.Need = o.need
	}
	return append([]cli.Flag{
		&cli.BoolFlag{Name: "now", Destination: &o.Now, Usage: "read the running cluster"},
		o.Prefix.Flag(),
		SpoolFlag(&o.spoolDir),
	}, o.Source.Flags()...)
}

// Prefix is the prefix of kube-apiserver's keys.
type Prefix struct {
	Value   string
	IsKnown bool // Value was given or detected, and is not just the default
}

// Flag returns --etcd-prefix.
func (p *Prefix) Flag() cli.Flag {
	return &cli.StringFlag{Name: "etcd-prefix", Destination: &p.Value, Value: objects.DefaultPrefix, DefaultText: "found in the snapshot",
		Usage: "`PREFIX` of kube-apiserver's keys: its --etcd-prefix", Action: func(*cli.Context, string) error { p.IsKnown = true; return nil }}
}

// In returns the prefix from --etcd-prefix or, without that flag, detects the prefix in a db.
func (p *Prefix) In(ctx context.Context, db *dbfile.File) (_ string, err error) {
	if !p.IsKnown {
		p.Value, err = objects.FindPrefix(ctx, db)
		p.IsKnown = err == nil
	}
	return p.Value, err
}

// NamespaceFlag returns --namespace.
func NamespaceFlag(namespace *string) cli.Flag {
	return &cli.StringFlag{
		Name:        "namespace",
		Aliases:     []string{"n"},
		Destination: namespace,
		Action:      cmdline.NotEmpty("namespace"),
		Usage:       "only this `NAMESPACE`",
	}
}

// Encryption is the file with the keys of encryption at rest.
type Encryption string

// Flag returns --encryption-config.
func (o *Encryption) Flag() cli.Flag {
	return &cli.StringFlag{Name: "encryption-config", Destination: (*string)(o), Action: cmdline.NotEmpty("encryption-config"),
		Usage:   "`FILE` passed to kube-apiserver as --encryption-provider-config; needed for values that are encrypted at rest",
		EnvVars: []string{"ETCDHA_ENCRYPTION_CONFIG"}}
}

// Read loads the keys from the file. Without the flag, it returns a Decrypter without keys.
func (o *Encryption) Read() (*kubernetes.Decrypter, error) {
	if *o == "" {
		return new(kubernetes.Decrypter), nil
	}
	return kubernetes.ReadEncryptionConfig(string(*o))
}

// SplitArguments splits the arguments [FILE|ID] [TYPE[/NAME]]. A single argument is taken as FILE|ID if such a file
// exists, or if it cannot be the name of a type.
func SplitArguments(args []string) (from, what string, err error) {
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
	return "", "", fail.Usagef("got %d arguments: expected at most FILE|ID and TYPE[/NAME]", len(args))
}

func isSource(arg string) bool {
	if IsObject(arg) {
		return true
	}

	fi, err := os.Stat(arg)
	isDataDir := IsDir(filepath.Join(arg, "member")) || IsDir(filepath.Join(arg, "snap"))
	isFile := err == nil && fi.Mode().IsRegular()
	isKeyword := arg == snapshot.Latest || arg == snapshot.LatestRehearsed || arg == source.Now
	if isFile || isDataDir || isKeyword {
		return true
	}
	return strings.HasSuffix(arg, ".db") || arg == "" || strings.ContainsRune("@./~0123456789", rune(arg[0]))
}

// OpenDB is an open snapshot that was verified. The caller closes it.
type OpenDB struct {
	*snapshot.Verification
	Name  string
	Close func() error

	atMoment bool // the change log was replayed up to the requested state
}

// Open opens and verifies the snapshot named by from. If from is "", it opens the backup that contains the requested
// state, or else the newest backup.
func (o *DB) Open(ctx context.Context, c *cmdline.Call, from string, state *State) (*OpenDB, error) {
	if o.Now {
		if from != "" {
			return nil, fail.Usagef("--now takes a new snapshot: omit the argument %s", from)
		}
		return o.Take(ctx, c)
	}
	if IsDir(from) {
		return o.openDir(ctx, c, from)
	}

	src, err := o.Find(ctx, c, from, state)
	if err != nil {
		return nil, err
	}

	var in *OpenDB
	err = o.Source.TryCopies(c, src, func(src *source.Source) (err error) {
		in, err = o.verify(ctx, c, src)
		return err
	})
	if err == nil {
		in.atMoment = src.LogRevision() > 0
	}
	return in, err
}

// OpenHistory opens a snapshot for a command that needs only the changes since the last compaction. If it is much faster to
// read only the needed parts of a backup, OpenHistory does so. The rest of the backup is then neither read nor verified.
func (o *DB) OpenHistory(ctx context.Context, c *cmdline.Call, src *source.Source) (*OpenDB, error) {
	if !src.IsBackup() {
		return o.verify(ctx, c, src)
	}

	h, err := src.Catalog.OpenHistory(ctx, src.Backup, o.spoolDir)
	if errors.Is(err, snapshot.ErrWhole) {
		if err != snapshot.ErrWhole { //nolint:errorlint // a wrapped one has a cause
			c.Log.Info("part of the backup cannot be read", "error", err)
		}
		return o.verify(ctx, c, src)
	}
	if err != nil {
		return nil, err
	}

	c.Log.Debug("the backup was not fully verified: etcdha read only the parts that contain the latest changes", "read",
		console.Size(h.Read), "of", console.Size(src.Backup.Stored.Size))
	return &OpenDB{Verification: &snapshot.Verification{DB: h.DB}, Name: src.Name, Close: h.Close}, nil
}

// verify opens a snapshot, and refuses it if it is damaged. As in a restore, damage to the backup's reports, holds or
// host files is only a warning.
func (o *DB) verify(ctx context.Context, c *cmdline.Call, src *source.Source) (*OpenDB, error) {
	in, err := src.Verify(ctx, o.spoolDir)
	if err != nil {
		return nil, err
	}

	if in.Report != nil && !in.DB.HasDigest() {
		c.Log.Warn("the db has no digest, so it is probably a file copied from a data directory, not a snapshot. " +
			"If etcd was running during the copy, keys may be missing")
		if err := CheckBareDB(ctx, c, src); err != nil {
			return nil, errors.Join(err, in.Close())
		}
		return &OpenDB{Verification: in.Verification, Name: src.Name, Close: in.Close}, nil
	}

	err = in.Readable()
	if err == nil {
		err = in.Checks.ContentErr()
	}
	if err != nil {
		if in.DB != nil && !in.DB.HasDigest() {
			err = fail.WithHint(err,
				"a db that was copied while etcd was running is inconsistent: take a snapshot, or stop etcd and copy the whole data directory")
		}
		return nil, errors.Join(err, in.Close())
	}

	if err := in.Checks.Err(); err != nil {
		c.Log.Warn("the snapshot is intact, but another part of the backup is damaged", "error", err)
	}
	return &OpenDB{Verification: in.Verification, Name: src.Name, Close: in.Close}, nil
}

// Find returns the snapshot that [DB.Open] would open, without verifying it.
func (o *DB) Find(ctx context.Context, c *cmdline.Call, from string, state *State) (*source.Source, error) {
	if from == "" && len(o.Source.Store.URLs.Value()) == 0 {
		return nil, fail.WithHint(fail.Usagef("no snapshot given"),
			"specify a snapshot FILE, a store (--store or ETCDHA_STORE), or --now to read the running cluster")
	}
	if (from == "" || from == source.Now) && state.isGiven(c) {
		return state.Moment.find(ctx, c, &o.Source)
	}
	return o.Source.open(ctx, c, state.Moment.query(cmp.Or(from, snapshot.Latest)))
}
