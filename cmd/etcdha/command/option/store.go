package option

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/exposed"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/keys"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/seal"
)

// Store chooses a store, the backups of one cluster in it, and the keys that open them.
type Store struct {
	URLs       cli.StringSlice
	Cluster    string // NAME or NAME/LINEAGE
	Identities cli.StringSlice
	VerifyKeys cli.StringSlice
	Deleted    bool // also use backups that were deleted without a lock
	params     []*StoreParam
	identities *seal.Identities // once they were read: a pipe gives them only once
}

// Flags returns --store, --cluster, the keys, and the parameters of all kinds of store.
func (o *Store) Flags() []cli.Flag { return o.FlagsFor("`URL` or directory of the backups") }

// FlagsFor returns the flags with another usage of --store. The flag can be repeated for every command,
// so that [Store.URL] can report a second store.
func (o *Store) FlagsFor(usage string) []cli.Flag {
	return slices.Insert(o.PlaceFlags(usage), 2, o.KeyFlags()...)
}

// PlaceFlags is [Store.FlagsFor] without the keys.
func (o *Store) PlaceFlags(usage string) []cli.Flag {
	flags := []cli.Flag{
		&cli.StringSliceFlag{Name: "store", Destination: &o.URLs, Action: cmdline.NoneEmpty("store"), Usage: usage, EnvVars: []string{"ETCDHA_STORE"}},
		&cli.StringFlag{Name: "cluster", Destination: &o.Cluster, Value: "default", Usage: "your `NAME` for the cluster, or NAME/LINEAGE for one lineage of it", EnvVars: []string{"ETCDHA_CLUSTER"}},
	}
	o.params = StoreParams()
	for _, p := range o.params {
		flags = append(flags, p.Flag())
	}
	return flags
}

// DeletedFlag returns --deleted.
func (o *Store) DeletedFlag() cli.Flag {
	return &cli.BoolFlag{Name: "deleted", Destination: &o.Deleted, Usage: "in a store with versions, also use deleted backups and changes that were not locked"}
}

// KeyFlags returns the flags for the keys that open and verify backups.
func (o *Store) KeyFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "identity", Destination: &o.Identities, Action: cmdline.NoneEmpty("identity"), Usage: "`FILE` with a private key, of age or ssh, that opens encrypted backups; may be repeated", EnvVars: []string{"ETCDHA_IDENTITY"}, Category: CategoryKeys},
		&cli.StringSliceFlag{Name: "verify-key", Destination: &o.VerifyKeys, Action: cmdline.NoneEmpty("verify-key"), Usage: "`FILE` with an Ed25519 public key (PEM); a backup that none of the keys has signed is an error; may be repeated", EnvVars: []string{"ETCDHA_VERIFY_KEY"}, Category: CategoryKeys},
	}
}

// IsTyped reports whether the command line names a store. A store of the environment is for every command.
func (o *Store) IsTyped(c *cmdline.Call) bool { return c.IsTyped("store") }

// HasCluster reports whether the user has chosen a cluster.
func (o *Store) HasCluster(c *cmdline.Call) bool { return c.IsSet("cluster") }

// URL returns the only store.
func (o *Store) URL(c *cmdline.Call) (string, error) {
	switch urls := o.URLs.Value(); len(urls) {
	case 0:
		return "", fail.WithHint(fail.As(fail.ErrUnconfigured, fail.Usagef("no store given")), "give --store, or set ETCDHA_STORE")
	case 1:
		return urls[0], nil
	default:
		return "", fail.Usagef("--store is given %d times, and %s takes one", len(urls), c.Name)
	}
}

// OpenCatalog opens the only store, for a command that may change the backups in it.
func (o *Store) OpenCatalog(ctx context.Context, c *cmdline.Call) (*snapshot.Catalog, error) {
	rawURL, err := o.URL(c)
	if err != nil {
		return nil, err
	}
	catalog, err := o.NewCatalog(ctx)
	if err != nil {
		return nil, err
	}
	catalog.Log = c.Log
	catalog.Store, err = o.Open(ctx, c, rawURL, false)
	return catalog, err
}

// OpenCatalogToRead is [Store.OpenCatalog] for a command that removes nothing.
func (o *Store) OpenCatalogToRead(ctx context.Context, c *cmdline.Call) (*snapshot.Catalog, error) {
	catalog, err := o.OpenCatalog(ctx, c)
	if err != nil {
		return catalog, err
	}
	return catalog, o.findBackups(ctx, c, catalog)
}

// FindCluster chooses the cluster for a command that removes nothing. Without --cluster, a store that has no
// backups under the default name and those of exactly one other cluster means that one.
func (o *Store) FindCluster(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) error {
	if o.HasCluster(c) {
		return nil
	}
	listed, err := catalog.Index(ctx)
	if err != nil || len(listed) > 0 {
		return err
	}
	// Without the right to list the whole store, the default stays.
	if clusters, err := catalog.Clusters(ctx); err == nil && len(clusters) == 1 {
		c.Log.Info("using the only cluster in the store", "cluster", clusters[0])
		catalog.Cluster = clusters[0]
	}
	return nil
}

// NewCatalog returns a catalog with the keys, and without a store.
func (o *Store) NewCatalog(ctx context.Context) (*snapshot.Catalog, error) {
	cluster, lineage, _ := strings.Cut(o.Cluster, "/")
	if storage.CheckElement(cluster) != nil || lineage != "" && storage.CheckElement(lineage) != nil {
		return nil, fail.Usagef("--cluster %q: letters, digits, dots, dashes and underscores only", o.Cluster)
	}
	catalog := &snapshot.Catalog{Cluster: cluster, Lineage: lineage, Now: cmdline.Now}
	var err error
	if catalog.VerifyKeys, err = keys.Verify(o.VerifyKeys.Value()); err != nil {
		return nil, err
	}
	if o.identities == nil || o.identities.Len() == 0 {
		o.identities, err = o.readIdentities(ctx)
	}
	catalog.Identities = o.identities
	return catalog, err
}

// Open opens one store. With create, it creates a missing directory for a first backup.
func (o *Store) Open(ctx context.Context, c *cmdline.Call, rawURL string, create bool) (storage.Store, error) {
	store, err := kinds.Open(ctx, o.WithParams(rawURL), create, storage.OpenOptions{Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Secrets: o.Secrets(c, rawURL)})
	if err == nil && create {
		exposed.Warn(c.Log, store.String())
		if strings.HasPrefix(rawURL, "s3:") && kinds.IsDirectory(rawURL) { // perhaps an earlier version has made it
			c.Log.Warn("this is a directory of this host, not a bucket: a bucket is s3://bucket/prefix", "store", store.String())
		}
	}
	return store, err
}

// Secrets returns the credentials that a configuration has for a store, or nil.
func (o *Store) Secrets(c *cmdline.Call, rawURL string) map[string]string {
	return c.Secrets[placeOf(o.WithParams(rawURL))]
}

// readIdentities reads the private keys. It returns nil if there are none.
func (o *Store) readIdentities(ctx context.Context) (*seal.Identities, error) {
	return keys.Identities(keys.Option{Name: "--identity", Values: o.Identities.Value()}, func(prompt string) ([]byte, error) {
		passphrase, err := console.AskSecret(ctx, prompt)
		return passphrase, fail.WithHint(err, "give an identity without a passphrase, in a file of mode 0600")
	})
}

// Repeat returns the flags for the same backups, for a command to run next.
func (o *Store) Repeat(c *cmdline.Call) string {
	if urls := o.URLs.Value(); len(urls) == 1 {
		return o.RepeatFor(c, urls[0]) + c.Repeat("deleted")
	}
	return ""
}

// RepeatForSave is [Store.Repeat] for a command that adds a backup to a store.
func (o *Store) RepeatForSave(c *cmdline.Call, rawURL string) string {
	return " --store " + text.Quote(o.urlToType(c, rawURL)) + c.Repeat("config", "cluster")
}

// RepeatFor is [Store.Repeat] for another store. It omits a store that the environment or a configuration selects.
func (o *Store) RepeatFor(c *cmdline.Call, rawURL string) string {
	s := ""
	isConfigured := c.Secrets != nil && !o.IsTyped(c) && slices.Index(o.URLs.Value(), rawURL) == 0
	if url := o.urlToType(c, rawURL); url != os.Getenv("ETCDHA_STORE") && !isConfigured {
		s = " --store " + text.Quote(url)
	}
	return s + c.Repeat("config", "cluster", "identity", "verify-key")
}

// MissingIdentity returns the flag that a command needs to read one of the backups, if no identity is set.
func (o *Store) MissingIdentity(backups ...*snapshot.Backup) string {
	if len(o.Identities.Value()) == 0 && slices.ContainsFunc(backups, func(b *snapshot.Backup) bool { return b.Encryption != nil }) {
		return " --identity FILE"
	}
	return ""
}

// NoBackups returns an error if the store has backups, but none under the name of the catalog.
func NoBackups(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog) error {
	clusters, err := catalog.Clusters(ctx)
	none := fail.Usagef("no backups of cluster %s in %s", path.Join(catalog.Cluster, catalog.Lineage), catalog.Store)
	switch {
	case len(clusters) > 0:
		return fail.WithHint(none, "it holds backups of: %s; --cluster NAME chooses one", strings.Join(clusters, ", "))
	case errors.Is(err, snapshot.ErrForeign):
		return fail.WithHint(none, "it holds many objects that are not backups; are the store and --cluster right?")
	case err != nil:
		return err
	}
	log.Info("no backups", "store", catalog.Store.String())
	return nil
}
