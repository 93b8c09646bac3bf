package option

import (
	"context"
	"crypto/ed25519"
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

// DefaultName is the cluster name that is used if the user gives none.
const DefaultName = "default"

// Store has the flags that select the stores and one cluster's backups in them. It also has the flags for the keys that decrypt
// these backups and verify their signatures.
type Store struct {
	URLs       cli.StringSlice
	Cluster    string // NAME or NAME/LINEAGE
	Identities cli.StringSlice
	VerifyKeys cli.StringSlice

	// Deleted is the value of --deleted. It makes the command read deleted backups from old object versions, even backups
	// that had no object lock.
	Deleted bool

	Need       func(*cmdline.Call) Need // set by the command; nil means [NeedsStore]
	IsArgument bool                     // set by a command whose argument is a store

	// Deletes is set by a command that deletes backups which the user has not named one by one.
	Deletes bool

	// CreatesNothing keeps a save from creating a missing directory, whose disk may not be mounted.
	CreatesNothing bool

	// SkipsIfPlain makes a save skip the stores that take no unencrypted backup, instead of failing before it begins.
	SkipsIfPlain bool

	// IsWanted is set by a command that has another job without a store, and then reads the configuration itself. If it returns
	// false, only Settings.File is filled in. Hints never add flags to such a command, because --store would change its job.
	IsWanted func(*cmdline.Call) bool

	WritesIfTyped bool // set by a command that writes only to stores on its command line

	// NamesHosts is set by a command that can work on other hosts. It reports whether the user has named such hosts.
	NamesHosts func() bool

	Settings Settings

	areConfigured bool // URLs come from the configuration file
	isNamed       bool // Cluster comes from the configuration file

	hasConfiguredSigners bool // VerifyKeys come from the configuration file

	// mayLackKeys is true if the configuration file may have encryption keys that this command does not use. Either the
	// file was ignored, or its keys are for another cluster or store.
	mayLackKeys bool

	remoteAllowsPlain bool // etcdha recover has sent --encrypt-to none

	completed map[string]string // maps each given URL to that URL with the configured parameters

	// identitiesFrom is the path of the configuration file. It is set only if the command takes its private keys, and
	// nothing else, from that file.
	identitiesFrom string

	received   map[string]map[string]string // credentials sent by etcdha recover, by store URL
	cacheDir   string                       // download cache chosen by etcdha recover
	params     []*StoreParam
	identities *seal.Identities // cached, because a pipe can be read only once
}

// Flags returns --store, --cluster, --identity, --verify-key, and the flags for the URL parameters of all kinds of store.
func (o *Store) Flags() []cli.Flag { return o.FlagsFor("`URL` or directory of the backups") }

// FlagsFor is like [Store.Flags], but takes a custom help text for --store. The --store flag always accepts several values,
// even in a command that uses only one store. This lets [Store.KeepOne] notice a second store and refuse it.
func (o *Store) FlagsFor(usage string) []cli.Flag {
	return append(slices.Insert(o.PlaceFlags(usage), 2, o.KeyFlags()...), markerOf(options{store: o}))
}

// PlaceFlags is like [Store.FlagsFor], but omits --identity and --verify-key. Also, the flags that PlaceFlags returns never
// get their values from the configuration file.
func (o *Store) PlaceFlags(usage string) []cli.Flag {
	flags := []cli.Flag{
		&cli.StringSliceFlag{
			Name:        "store",
			Destination: &o.URLs,
			Action:      cmdline.NoneEmpty("store"),
			Usage:       usage,
			EnvVars:     []string{"ETCDHA_STORE"},
		},
		&cli.StringFlag{
			Name:        "cluster",
			Destination: &o.Cluster,
			Value:       DefaultName,
			Usage:       "`NAME` of the cluster in the store, or NAME/LINEAGE to select one lineage",
			EnvVars:     []string{"ETCDHA_CLUSTER"},
		},
	}

	o.params = StoreParams()
	for _, p := range o.params {
		flags = append(flags, p.Flag())
	}
	return flags
}

// DeletedFlag returns --deleted.
func (o *Store) DeletedFlag() cli.Flag {
	return &cli.BoolFlag{Name: "deleted", Destination: &o.Deleted,
		Usage: "in a versioned store, also read deleted backups and captured changes from old object versions, even unlocked ones"}
}

// KeyFlags returns the flags for the keys that decrypt backups and verify their signatures.
func (o *Store) KeyFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name:        "identity",
			Destination: &o.Identities,
			Action:      cmdline.NoneEmpty("identity"),
			Usage:       "`FILE` with an age or ssh private key that decrypts backups; may be repeated",
			EnvVars:     []string{"ETCDHA_IDENTITY"},
			Category:    CategoryKeys,
		},
		o.VerifyKeyFlag(),
	}
}

// VerifyKeyFlag returns --verify-key.
func (o *Store) VerifyKeyFlag() cli.Flag {
	return &cli.StringSliceFlag{
		Name:        "verify-key",
		Destination: &o.VerifyKeys,
		Action:      cmdline.NoneEmpty("verify-key"),
		Usage: "`FILE` with Ed25519 public keys (PEM), of which one must have signed each backup; may be repeated; " +
			"none accepts unsigned backups (default: the keys named in --identity)",
		EnvVars:  []string{"ETCDHA_VERIFY_KEY"},
		Category: CategoryKeys,
	}
}

// IsTyped reports whether --store is on the command line. ETCDHA_STORE does not count, because it applies to every command.
func (o *Store) IsTyped(c *cmdline.Call) bool { return c.IsTyped("store") }

// HasCluster reports whether the user or the configuration file has chosen a cluster.
func (o *Store) HasCluster(c *cmdline.Call) bool { return c.IsSet("cluster") || o.isNamed }

// CheckGiven returns an error unless there is at least one store.
func (o *Store) CheckGiven() error {
	if len(o.URLs.Value()) == 0 {
		return fail.WithHint(fail.Usagef("no store given"), "give --store, or set ETCDHA_STORE")
	}
	return nil
}

// KeepOne returns the store for a command that changes only one store. Of several configured stores, it keeps the
// first, and warns. Several --store flags are an error.
func (o *Store) KeepOne(c *cmdline.Call) (string, error) {
	if err := o.CheckGiven(); err != nil {
		return "", err
	}

	all := o.URLs.Value()
	if len(all) > 1 && !o.areConfigured {
		return "", fail.Usagef("--store is given %d times, but %s accepts only one store", len(all), c.Name)
	}
	if len(all) > 1 {
		c.Log.Warn("using only the cluster's first store", "hint", "to use the second store, pass --store "+text.Quote(all[1]))
		o.URLs = *cli.NewStringSlice(all[0])
	}
	return all[0], nil
}

// OpenCatalog opens one store, for a command that may change the backups in it.
func (o *Store) OpenCatalog(ctx context.Context, c *cmdline.Call, rawURL string) (*snapshot.Catalog, error) {
	catalog, err := o.NewCatalog(ctx)
	if err != nil {
		return nil, err
	}

	catalog.Log = c.Log
	catalog.Store, err = o.Open(ctx, c, rawURL, false)
	return catalog, err
}

// findCluster picks a cluster name if the user has not set --cluster. If the store has no backups under the default name,
// and holds the backups of exactly one cluster, findCluster selects that cluster. Commands that delete backups must not
// call findCluster.
func (o *Store) findCluster(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) error {
	if o.HasCluster(c) {
		return nil
	}

	listed, err := catalog.Index(ctx)
	if err != nil || len(listed) > 0 {
		return err
	}

	// If listing the clusters fails, keep the default cluster name. The credentials may not allow listing the whole store.
	if clusters, err := catalog.Clusters(ctx); err == nil && len(clusters) == 1 {
		c.Log.Info("using the only cluster in the store", "cluster", clusters[0])
		catalog.Cluster = clusters[0]
	}
	return nil
}

// NewCatalog returns a catalog for the selected cluster, with the keys that decrypt backups and verify their signatures. The
// caller sets the catalog's store.
func (o *Store) NewCatalog(ctx context.Context) (*snapshot.Catalog, error) {
	cluster, lineage, _ := strings.Cut(o.Cluster, "/")
	if storage.CheckElement(cluster) != nil || lineage != "" && storage.CheckElement(lineage) != nil {
		return nil, fail.Usagef("--cluster %q: the name may contain only letters, digits, dots, dashes and underscores", o.Cluster)
	}

	catalog := &snapshot.Catalog{Cluster: cluster, Lineage: lineage, Now: cmdline.Now, CacheDir: o.cacheDir}
	var err error
	if o.identities == nil || o.identities.Len() == 0 {
		o.identities, err = o.readIdentities(ctx)
	}
	if err != nil {
		return nil, err
	}

	catalog.Identities = o.identities
	catalog.VerifyKeys, err = o.Signers(func() ([]ed25519.PublicKey, error) { return o.identities.VerifyKeys(console.CanAsk()) })
	return catalog, err
}

// Open opens one store. If createDir is true, it creates a missing directory for a first backup.
func (o *Store) Open(ctx context.Context, c *cmdline.Call, rawURL string, createDir bool) (storage.Store, error) {
	o.WarnOfMissingSecret(c, rawURL)
	open := storage.OpenOptions{Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Secrets: o.Secrets(rawURL)}
	store, err := callStore(ctx, c.Log, rawURL, answerTimeout, func(context.Context) (storage.Store, error) {
		return kinds.Open(ctx, o.WithParams(rawURL), createDir, open)
	})

	if err == nil && createDir {
		exposed.Warn(c.Log, store.String())
	}
	return store, err
}

// identitiesForFile reads the private keys for an encrypted FILE.
func (o *Store) identitiesForFile(ctx context.Context, c *cmdline.Call) (*seal.Identities, error) {
	if o.identitiesFrom != "" {
		c.Note("Using the identities in " + o.identitiesFrom)
	}
	return o.readIdentities(ctx)
}

// readIdentities reads the private keys. It returns nil if there are none.
func (o *Store) readIdentities(ctx context.Context) (*seal.Identities, error) {
	return keys.Identities(keys.Option{Name: "--identity", Values: o.Identities.Value()}, func(prompt string) ([]byte, error) {
		passphrase, err := console.AskSecret(ctx, prompt)
		return passphrase, fail.WithHint(err, "use an identity without a passphrase, and set its file mode to 0600")
	})
}

// Repeat returns the flags that select the same backups and key files in a suggested command.
func (o *Store) Repeat(c *cmdline.Call) string {
	if len(o.URLs.Value()) == 0 {
		return c.Repeat("config", "identity")
	}
	return o.RepeatFor(c, o.URLs.Value()...) + c.Repeat("deleted")
}

// RepeatForSave is [Store.Repeat] for a command that adds a backup to a store.
func (o *Store) RepeatForSave(c *cmdline.Call, rawURL string) string {
	if o.areConfigured {
		return c.Repeat("config", "cluster")
	}
	return " --store " + text.Quote(o.urlToType(c, rawURL)) + c.Repeat("config", "cluster")
}

// RepeatFor is like [Store.Repeat], for the given stores. It omits a store that comes from the environment or the configuration.
func (o *Store) RepeatFor(c *cmdline.Call, rawURLs ...string) (s string) {
	for _, rawURL := range rawURLs {
		url := o.urlToType(c, rawURL)
		isConfigured := o.areConfigured && slices.Contains(o.URLs.Value(), url)
		isVariable := len(rawURLs) == 1 && url == os.Getenv("ETCDHA_STORE")
		if !isConfigured && !isVariable {
			s += " --store " + text.Quote(url)
		}
	}

	if isOfEndpoints := o.isNamed && c.IsTyped("endpoints", "discovery-srv"); isOfEndpoints {
		s += " --cluster " + text.Quote(o.Cluster)
	}
	return s + c.Repeat("config", "cluster", "identity", "verify-key")
}

// MissingIdentity returns " --identity FILE", for use in a suggested command, if one of the backups is encrypted and no
// private key is set. Otherwise, it returns "".
func (o *Store) MissingIdentity(backups ...*snapshot.Backup) string {
	if len(o.Identities.Value()) == 0 && slices.ContainsFunc(backups, func(b *snapshot.Backup) bool { return b.Encryption != nil }) {
		return " --identity FILE"
	}
	return ""
}

// NoBackups returns an error if the store has backups, but none under the catalog's cluster name.
func NoBackups(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog) error {
	clusters, err := catalog.Clusters(ctx)
	none := fail.Usagef("no backups of cluster %s in %s", path.Join(catalog.Cluster, catalog.Lineage), catalog.Store)
	switch {
	case len(clusters) > 0:
		return fail.WithHint(none, "the store holds backups of: %s; select one with --cluster NAME", strings.Join(clusters, ", "))
	case errors.Is(err, snapshot.ErrForeign):
		return fail.WithHint(none, "the store holds many objects that are not backups; check the store URL and --cluster")
	case err != nil:
		return err
	}

	log.Info("no backups", "store", catalog.Store.String())
	return nil
}
