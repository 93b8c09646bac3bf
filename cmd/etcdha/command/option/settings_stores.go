package option

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/seal"
)

func (o *Store) need(c *cmdline.Call) Need {
	if o.Need == nil {
		return NeedsStore
	}
	return o.Need(c)
}

// given returns the stores from the command line or, if there are none, from ETCDHA_STORE.
func (o *Store) given(c *cmdline.Call) []string {
	if o.IsArgument && len(c.Args) > 0 {
		return c.Args
	}
	return o.URLs.Value()
}

// use fills in the stores, the cluster name and the keys for decryption and verification from the configuration file.
func (o *Store) use(ctx context.Context, c *cmdline.Call, s Settings, saves bool) error {
	if o == nil {
		return nil
	}

	s.isRequired = s.isRequired && o.need(c) != TriesStore
	o.Settings = s
	given := o.given(c)
	if err := o.complete(given); err != nil {
		return err
	}

	if s.Cluster == nil {
		encryptsElsewhere := s.Live != nil && s.Live.Encryption.Encrypts()
		o.mayLackKeys = len(o.completed) > 0 || encryptsElsewhere
		return nil
	}

	if len(given) == 0 {
		var urls []string
		for _, store := range s.Cluster.Stores {
			urls = append(urls, store.URL)
		}
		if err := checkKnown("store", urls...); err != nil {
			return s.tolerate(c, err)
		}
		o.URLs = *cli.NewStringSlice(urls...)
		o.areConfigured = true
	}

	setDefault(&o.Identities, s.usableIdentities(c, s.Cluster.Encryption.IdentityFiles))
	o.useName(ctx, c, given, saves)

	// After a fallback to the default name, a command that reads still requires signatures. Otherwise, anybody who can write
	// to the store could cause that fallback.
	if fellBack := o.Settings.Cluster == nil; fellBack && o.Deletes {
		return nil
	}

	files := s.Cluster.Encryption.VerifyKeyFiles
	o.hasConfiguredSigners = len(o.VerifyKeys.Value()) == 0 && len(files) > 0
	setDefault(&o.VerifyKeys, files)
	return nil
}

// complete adds the configured URL parameters to the given stores. It refuses a URL that matches two configured stores.
func (o *Store) complete(given []string) error {
	o.completed = make(map[string]string)
	for _, url := range given {
		meant := filter(o.Settings.content.Stores, func(store config.Store) bool { return o.matches(url, store) })
		if exact := filter(meant, func(store config.Store) bool { return SamePlace(o.WithParams(url), store.URL) }); len(exact) > 0 {
			meant = exact
		}
		if len(meant) == 0 {
			continue
		}

		if last := meant[len(meant)-1]; !last.IsDirectory() && !SamePlace(meant[0].URL, last.URL) {
			err := fail.Usagef("--store is ambiguous: it matches the stores %s and %s in %s", meant[0].Name, last.Name, o.Settings.File)
			return fail.WithHint(err, "omit --store to use all stores, or add the endpoint to the store URL")
		}
		o.completed[url] = inherit(o.WithParams(url), meant[0].URL)
	}
	return nil
}

// WarnOfOthers warns if the user has given only some stores of the cluster.
func (o *Store) WarnOfOthers(c *cmdline.Call) {
	if cluster := o.Settings.Cluster; cluster != nil && len(o.URLs.Value()) < len(cluster.Stores) {
		c.Log.Warn("the cluster has other stores, which may have newer data", "hint",
			"to read all stores, omit --store and unset ETCDHA_STORE")
	}
}

// usableIdentities returns the configured private key files that exist. A new host may have only the configuration
// file. A command that needs a missing key reports that later.
func (s Settings) usableIdentities(c *cmdline.Call, files []string) []string {
	return filter(readable(files), func(name string) bool {
		if s.isRequired {
			return true
		}

		err := new(seal.Identities).AddFile(name, func(string) ([]byte, error) { return nil, errors.New("needs a passphrase") })
		// The configuration file is optional here, so tolerate only logs a warning and returns nil.
		_ = s.tolerate(c, err)
		return err == nil
	})
}

// useIdentitiesForFiles lets a command without a store open an encrypted FILE of any cluster.
func (o *Store) useIdentitiesForFiles(f *config.File) {
	if o == nil || len(o.URLs.Value())+len(o.Identities.Value()) > 0 || len(f.Clusters) != 1 {
		return
	}
	if files := readable(f.Clusters[0].Encryption.IdentityFiles); len(files) > 0 {
		o.Identities = *cli.NewStringSlice(files...)
		o.identitiesFrom = f.Path
	}
}

// use fills in the encryption and signing keys from the configuration file. A missing key file fails only when a backup is saved.
func (o *Seal) use(s Settings) {
	if o == nil || s.Cluster == nil {
		return
	}

	file := s.Cluster.Encryption
	if !o.Encrypts() && !o.isNoneTyped {
		o.Recipients = *cli.NewStringSlice(slices.Concat(o.Recipients.Value(), file.RecipientFlags())...)
		setDefault(&o.RecipientFiles, file.RecipientsFiles)
	}
	o.SignKey = cmp.Or(o.SignKey, file.SignKeyFile)
}

// IsImplied reports whether the stores come only from the default configuration file. If so, a command that does not
// need them treats their failure as a warning.
func (o *Store) IsImplied() bool { return o.areConfigured && o.Settings.IsDefault }

// Secrets returns the credentials that the settings have for a store, or nil.
func (o *Store) Secrets(rawURL string) map[string]string {
	if o.received != nil {
		return o.received[rawURL]
	}
	if store := o.credentialsFor(rawURL); store != nil && !lacksSecret(store) {
		return store.Secrets()
	}
	return nil
}

// credentialsFor returns the configured store whose credentials apply to a URL, or nil. If the user gives a single
// store, credentials in the environment take precedence over the default configuration file.
func (o *Store) credentialsFor(rawURL string) *config.Store {
	s := o.Settings
	all := s.content.Stores
	// Search the selected cluster's stores first, because two clusters can use different credentials for the same store.
	if s.Cluster != nil {
		all = slices.Concat(s.Cluster.Stores, all)
	}

	i := slices.IndexFunc(all, func(store config.Store) bool { return SamePlace(o.WithParams(store.URL), o.WithParams(rawURL)) })
	givesOne := !o.areConfigured && len(o.URLs.Value()) < 2
	if usesVariables := s.IsDefault && givesOne && shellHasCredentials(rawURL); i < 0 || usesVariables {
		return nil
	}
	return &all[i]
}

func lacksSecret(store *config.Store) bool {
	return isUnknown(slices.Collect(maps.Values(store.Secrets()))...)
}

// WarnOfMissingSecret warns if a store's configured credentials cannot be read on this host.
func (o *Store) WarnOfMissingSecret(c *cmdline.Call, rawURL string) {
	if store := o.credentialsFor(rawURL); store != nil && lacksSecret(store) && !shellHasCredentials(rawURL) {
		c.Log.Warn("the credentials of store "+store.Name+" are in a file or environment variable that cannot be read on this host",
			"hint", advice.Hintf("to see what is missing, run: %s", advice.Command("etcdha daemon check --config "+text.Quote(o.Settings.File))))
	}
}

// shellHasCredentials reports whether the environment has credentials for the kind of a store.
func shellHasCredentials(rawURL string) bool {
	kind, u, ok := kinds.Find(rawURL)
	hasProfile := ok && u.Scheme == "s3" && os.Getenv("AWS_PROFILE") != ""
	isExported := func(secret storage.Secret) bool { return kind.Credentials.Getenv(secret.Name) != "" }
	return hasProfile || slices.ContainsFunc(kind.Credentials.Secrets, isExported)
}

// matches reports whether a URL that the user gave refers to a store in the configuration file. The user's URL may omit
// parameters, even the S3 endpoint.
//
// If the environment has credentials, the two endpoints must be the same. The user may then mean another bucket with the
// same name, at the provider's default endpoint.
func (o *Store) matches(given string, store config.Store) bool {
	if kinds.IsDirectory(given) && store.IsDirectory() {
		return SamePlace(given, store.URL) || sameDirectory(placeOf(given), placeOf(store.URL))
	}

	// An exported endpoint is meant for this command. The endpoint of a default profile gives way to the configured one.
	given = o.WithParams(given)
	if !shellHasCredentials(given) {
		given = inherit(withVariables(given), store.URL)
	}

	given, _ = Locate(given) // opening the store reports the error
	configured, _ := Locate(o.WithParams(store.URL))
	return SamePlace(given, configured)
}

// sameDirectory reports whether two paths are the same directory, even through links or bind mounts. It returns false
// if a network file system hangs.
func sameDirectory(a, b string) bool {
	same := make(chan bool, 1)
	go func() { same <- SameFile(a, b) }()

	select {
	case ok := <-same:
		return ok
	case <-time.After(LiveTimeout):
		return false
	}
}

// inherit returns rawURL with its missing parameters copied from the second URL.
func inherit(rawURL, other string) string {
	_, from, ok := kinds.Find(other)
	if !ok || isUnknown(other) {
		return rawURL
	}
	return addParams(rawURL, func(_ storage.Kind, name string) string { return from.Query().Get(name) })
}

// Locate returns a store URL that names the same server for a process without this shell's variables and files, such as
// AWS_REGION or an AWS profile. After an error, it returns the URL without them.
func Locate(rawURL string) (string, error) {
	kind, u, ok := kinds.Find(rawURL)
	if !ok || kind.Credentials.Locate == nil {
		return withVariables(rawURL), nil
	}
	return kind.Credentials.Locate(u)
}

// withVariables returns a store URL with its missing parameters taken from the provider's variables.
func withVariables(rawURL string) string {
	return addParams(rawURL, func(kind storage.Kind, name string) string { return kind.Credentials.Getenv(name) })
}

// SamePlace reports whether two URLs name the same objects.
func SamePlace(a, b string) bool { return placeOf(a) == placeOf(b) }

func placeOf(rawURL string) string {
	kind, u, known := kinds.Find(rawURL)
	if !known {
		return rawURL
	}

	_, place, err := kind.Parse(u)
	if kinds.IsDirectory(rawURL) {
		place, err = filepath.Abs(u.Path)
	}
	if err != nil {
		return rawURL
	}
	return place
}

func setDefault(list *cli.StringSlice, values []string) {
	if len(list.Value()) == 0 {
		*list = *cli.NewStringSlice(values...)
	}
}

// readable returns the files that this user can read.
func readable(names []string) []string {
	return filter(names, func(name string) bool { return unix.Faccessat(unix.AT_FDCWD, name, unix.R_OK, unix.AT_EACCESS) == nil })
}

// MayName reports whether any store URL that the user gave could refer to the given store from the configuration file. A
// URL that specifies no S3 endpoint matches a store at any endpoint, because a pod can get the endpoint from its Secret.
func (o *Store) MayName(store config.Store) bool {
	return slices.ContainsFunc(o.URLs.Value(), func(url string) bool { return o.matches(inherit(o.WithParams(url), store.URL), store) })
}
