package command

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

// storeOptions choose a store, the backups of one cluster in it, and the keys that open them.
type storeOptions struct {
	urls       cli.StringSlice
	cluster    string // NAME or NAME/LINEAGE
	identities cli.StringSlice
	verifyKeys cli.StringSlice
	params     []*storeParam
}

func (o *storeOptions) flags() []cli.Flag { return o.flagsFor("`URL` or directory of the backups") }

// flagsFor returns the flags with another usage of --store. The flag can be repeated for every command,
// so that [storeOptions.url] can report a second store.
func (o *storeOptions) flagsFor(usage string) []cli.Flag {
	flags := []cli.Flag{
		&cli.StringSliceFlag{Name: "store", Destination: &o.urls, Action: cmdline.NoneEmpty("store"), Usage: usage, EnvVars: []string{"ETCDHA_STORE"}},
		&cli.StringFlag{Name: "cluster", Destination: &o.cluster, Value: "default", Usage: "your `NAME` for the cluster, or NAME/LINEAGE for one lineage of it", EnvVars: []string{"ETCDHA_CLUSTER"}},
	}
	flags = append(flags, o.keyFlags()...)
	o.params = storeParams()
	for _, p := range o.params {
		flags = append(flags, p.flag())
	}
	return flags
}

// keyFlags are the flags for the keys that open and verify backups.
func (o *storeOptions) keyFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "identity", Destination: &o.identities, Action: cmdline.NoneEmpty("identity"), Usage: "`FILE` with a private key, of age or ssh, that opens encrypted backups; may be repeated", EnvVars: []string{"ETCDHA_IDENTITY"}, Category: categoryKeys},
		&cli.StringSliceFlag{Name: "verify-key", Destination: &o.verifyKeys, Action: cmdline.NoneEmpty("verify-key"), Usage: "`FILE` with an Ed25519 public key (PEM); a backup that none of the keys has signed is an error; may be repeated", EnvVars: []string{"ETCDHA_VERIFY_KEY"}, Category: categoryKeys},
	}
}

// isTyped reports whether the command line names a store. A store of the environment is for every command.
func (o *storeOptions) isTyped(c *cmdline.Call) bool { return c.IsTyped("store") }

// hasCluster reports whether the user has chosen a cluster.
func (o *storeOptions) hasCluster(c *cmdline.Call) bool { return c.IsSet("cluster") }

// url returns the only store.
func (o *storeOptions) url(c *cmdline.Call) (string, error) {
	switch urls := o.urls.Value(); len(urls) {
	case 0:
		return "", fail.WithHint(fail.Usagef("no store given"), "give --store, or set ETCDHA_STORE")
	case 1:
		return urls[0], nil
	default:
		return "", fail.Usagef("--store is given %d times, and %s takes one", len(urls), c.Name)
	}
}

// openCatalog opens the only store, for a command that may change the backups in it.
func (o *storeOptions) openCatalog(ctx context.Context, c *cmdline.Call) (*snapshot.Catalog, error) {
	rawURL, err := o.url(c)
	if err != nil {
		return nil, err
	}
	catalog, err := o.newCatalog(ctx)
	if err != nil {
		return nil, err
	}
	catalog.Log = c.Log
	catalog.Store, err = o.open(ctx, c, rawURL, false)
	return catalog, err
}

// openCatalogToRead is [storeOptions.openCatalog] for a command that removes nothing.
func (o *storeOptions) openCatalogToRead(ctx context.Context, c *cmdline.Call) (*snapshot.Catalog, error) {
	catalog, err := o.openCatalog(ctx, c)
	if err != nil {
		return catalog, err
	}
	return catalog, o.findCluster(ctx, c, catalog)
}

// findCluster chooses the cluster for a command that removes nothing. Without --cluster, a store that has no
// backups under the default name and those of exactly one other cluster means that one.
func (o *storeOptions) findCluster(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) error {
	if o.hasCluster(c) {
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

// newCatalog returns a catalog with the keys, and without a store.
func (o *storeOptions) newCatalog(ctx context.Context) (*snapshot.Catalog, error) {
	cluster, lineage, _ := strings.Cut(o.cluster, "/")
	if storage.CheckElement(cluster) != nil || lineage != "" && storage.CheckElement(lineage) != nil {
		return nil, fail.Usagef("--cluster %q: letters, digits, dots, dashes and underscores only", o.cluster)
	}
	catalog := &snapshot.Catalog{Cluster: cluster, Lineage: lineage, Now: cmdline.Now}
	var err error
	if catalog.VerifyKeys, err = keys.Verify(o.verifyKeys.Value()); err != nil {
		return nil, err
	}
	catalog.Identities, err = o.readIdentities(ctx)
	return catalog, err
}

// open opens one store. With create, it creates a missing directory for a first backup.
func (o *storeOptions) open(ctx context.Context, c *cmdline.Call, rawURL string, create bool) (storage.Store, error) {
	store, err := kinds.Open(ctx, o.withParams(rawURL), create, storage.OpenOptions{Now: cmdline.Now, Random: cmdline.Random})
	if err == nil && create {
		exposed.Warn(c.Log, store.String())
		if strings.HasPrefix(rawURL, "s3:") && kinds.IsDirectory(rawURL) { // perhaps an earlier version has made it
			c.Log.Warn("this is a directory of this host, not a bucket: a bucket is s3://bucket/prefix", "store", store.String())
		}
	}
	return store, err
}

// readIdentities reads the private keys. It returns nil if there are none.
func (o *storeOptions) readIdentities(ctx context.Context) (*seal.Identities, error) {
	return keys.Identities(keys.Option{Name: "--identity", Values: o.identities.Value()}, func(prompt string) ([]byte, error) {
		passphrase, err := console.AskSecret(ctx, prompt)
		return passphrase, fail.WithHint(err, "give an identity without a passphrase, in a file of mode 0600")
	})
}

// repeat returns the flags for the same backups, for a command to type next.
func (o *storeOptions) repeat(c *cmdline.Call) string {
	if urls := o.urls.Value(); len(urls) == 1 {
		return o.repeatFor(c, urls[0])
	}
	return ""
}

// repeatForSave is [storeOptions.repeat] for a command that adds a backup to a store.
func (o *storeOptions) repeatForSave(c *cmdline.Call, rawURL string) string {
	return " --store " + text.Quote(o.urlToType(c, rawURL)) + c.Repeat("cluster")
}

// repeatFor is [storeOptions.repeat] for another store. It omits a store that the environment selects.
func (o *storeOptions) repeatFor(c *cmdline.Call, rawURL string) string {
	s := ""
	if url := o.urlToType(c, rawURL); url != os.Getenv("ETCDHA_STORE") {
		s = " --store " + text.Quote(url)
	}
	return s + c.Repeat("cluster", "identity", "verify-key")
}

// missingIdentity returns the flag that a command needs to read one of the backups, if no identity is set.
func (o *storeOptions) missingIdentity(backups ...*snapshot.Backup) string {
	if len(o.identities.Value()) == 0 && slices.ContainsFunc(backups, func(b *snapshot.Backup) bool { return b.Encryption != nil }) {
		return " --identity FILE"
	}
	return ""
}

// noBackups returns an error if the store has backups, but none under the name of the catalog.
func noBackups(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog) error {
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
