package recovercmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/deploy/systemd"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
	"github.com/etcdha/etcdha/restore/recovery/observe"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/seal"
)

// configuredCluster describes the cluster in the default configuration file. It returns nil if that file is not used.
func configuredCluster(ctx context.Context, s option.Settings) *recovery.Configured {
	cluster := cmp.Or(s.Cluster, s.Live)
	if cluster == nil || !s.IsDefault {
		return nil
	}

	return &recovery.Configured{
		File: s.File, IsHere: !s.HostIsOther, Endpoints: option.Addresses(ctx, cluster), EtcdCAs: observe.Fingerprints(cluster.CACert),
	}
}

// checkConfiguredEtcd refuses a configured cluster whose member on this host is a second etcd. A recovery sees only the main etcd.
func checkConfiguredEtcd(ctx context.Context, s option.Settings) error {
	cluster := cmp.Or(s.Cluster, s.Live)
	if cluster == nil {
		return nil
	}
	if s.IsDefault {
		if isOwn, _ := option.HasOwnConfig(s.File); !isOwn { // the package's example says nothing about this host
			return nil
		}
	}

	endpoints := cluster.Endpoints
	if cluster.Local != "" {
		endpoints = append(slices.Clone(endpoints), cluster.Local)
	}
	if err := host.CheckIsMain(ctx, endpoints); err != nil {
		return fail.ReplaceHint(fmt.Errorf("cannot recover cluster %s of %s: %w", cluster.Name, s.File, err),
			"%s\nto recover the main etcd instead, pass its store and keys, and --config %s", fail.Hint(err), os.DevNull)
	}
	return nil
}

// addBackups gives the fleet the stores and keys that the commands on the hosts need. On error, the fleet gets no stores or keys.
func (o *recoverOptions) addBackups(ctx context.Context, c *cmdline.Call, f *fleet.Fleet) (err error) {
	var b remote.Backups
	if o.store.HasCluster(c) {
		b.Cluster = o.store.Cluster
	}
	b.Identities, err = readIdentities(o.store.Identities.Value())
	if err != nil {
		return err
	}
	b.VerifyKeys, err = o.verifyKeys(b.Identities)
	if err != nil {
		return err
	}
	b.AcceptsUnsigned = o.store.AcceptsUnsigned()

	if err := o.addSeal(&b); err != nil {
		if c.IsSet("recipients-file") || c.IsSet("sign-key") {
			return fail.As(fail.ErrUsage, err)
		}
		c.Log.Warn("no backup will be taken after a restore: this host cannot read an encryption or signing key that is listed in "+
			o.store.Settings.File, "error", err)
		f.LacksKey = true
	}
	b.AllowsPlain = o.seal.AllowsPlain()
	f.CanEncrypt = len(b.Recipients) > 0
	f.StoresRefusePlain = !slices.ContainsFunc(o.store.URLs.Value(), func(url string) bool {
		return snapshot.CheckPlainURL(url, seal.Options{AllowsPlain: b.AllowsPlain}) == nil
	})
	f.LacksSignKey = len(b.VerifyKeys) > 0 && o.seal.SignKey == ""

	if cluster := o.store.Settings.Cluster; cluster != nil {
		f.ConfigEncrypts = cluster.Encryption.Encrypts()
		f.WithFiles, err = absolutePaths(cluster.WithFiles)
		if err != nil {
			return err
		}
	}

	f.Credentials = remote.Environment{Variables: serviceVariables(o.store.Settings), Files: make(map[string][]byte)}
	b.Stores, err = o.stores(c, f.Credentials)
	if err == nil {
		f.Settings.Backups = b
		f.Resolve = func(r *remote.Request) bool { return resolveStores(ctx, r) }
	}
	return err
}

// verifyKeys returns the contents of files with the public keys that must have signed the backups. identities has the
// contents of the files in --identity.
func (o *recoverOptions) verifyKeys(identities [][]byte) (files [][]byte, _ error) {
	named := func() ([]ed25519.PublicKey, error) {
		var text []byte
		for _, content := range identities {
			text = slices.Concat(text, textfile.Decode(content), []byte("\n"))
		}
		keys, err := seal.FindVerifyKeys(text)
		if err != nil {
			return nil, fmt.Errorf("--identity: %w", err)
		}
		return keys, nil
	}

	keys, err := o.store.Signers(named)
	for _, key := range keys {
		files = append(files, seal.VerifyKeyPEM(key))
	}
	return files, err
}

func readIdentities(files []string) (keys [][]byte, _ error) {
	for _, file := range files {
		key, err := textfile.Read(file)
		if err != nil {
			return nil, fail.Usagef("--identity: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// addSeal adds the encryption recipients and the signing key for a new backup.
func (o *recoverOptions) addSeal(b *remote.Backups) (err error) {
	recipients := []byte(strings.Join(o.seal.PublicKeys(), "\n") + "\n")
	if bytes.Contains(recipients, []byte(config.Placeholder)) {
		return fail.Usagef("an encryption recipient refers to an environment variable that is not set")
	}

	for _, file := range o.seal.RecipientFiles.Value() {
		data, err := textfile.Read(file)
		if err != nil {
			return err
		}
		recipients = append(append(recipients, data...), '\n')
	}
	if len(bytes.TrimSpace(recipients)) > 0 {
		b.Recipients = recipients
	}

	if o.seal.SignKey != "" {
		b.SignKey, err = textfile.Read(o.seal.SignKey)
	}
	return err
}

// absolutePaths makes the paths among the --with-files values absolute, so that they work from any directory.
func absolutePaths(files []string) (all []string, err error) {
	for _, name := range files {
		if !config.IsFilesWord(name) {
			if name, err = filepath.Abs(name); err != nil {
				return nil, err
			}
		}
		all = append(all, name)
	}
	return all, nil
}

// stores returns the stores in a form that other hosts can use, and adds the user's credentials to the given environment.
// It skips a store whose credentials cannot be read, and fails only if no store is left.
func (o *recoverOptions) stores(c *cmdline.Call, shell remote.Environment) (all []remote.Store, _ error) {
	given := o.store.URLs.Value()
	for i, rawURL := range given {
		o.store.WarnOfMissingSecret(c, rawURL)
		store, err := portable(o.store.WithParams(rawURL), o.store.Secrets(rawURL))
		if err == nil {
			err = option.AddCredentials(shell, store.URL)
		}

		switch {
		case err == nil:
			all = append(all, store)
		case len(all) == 0 && i == len(given)-1:
			return nil, err
		default:
			c.Log.Warn("skipping a store that may have newer data", "store", source.Place(rawURL), "error", err)
		}
	}
	return all, nil
}

// serviceVariables returns the environment variables of this host's etcdha service, such as proxy settings. Values in
// the current environment take precedence.
func serviceVariables(s option.Settings) map[string]string {
	variables := make(map[string]string)
	if s.File != option.DefaultConfig {
		return variables
	}

	content, _ := textfile.Read(systemd.EnvironmentFile) // most hosts do not have this file
	all, _ := systemdunit.EnvironmentOf(systemdunit.File{Text: string(content)})
	for name, a := range all {
		if !strings.HasPrefix(name, "ETCD") { // ETCD* variables would set flags of the recovery steps
			variables[name] = cmp.Or(os.Getenv(name), a.Value)
		}
	}
	return variables
}

// resolveStores looks up credentials on this host for each store that has none in the request. It implements
// [fleet.Fleet.Resolve].
func resolveStores(ctx context.Context, r *remote.Request) (hasChanged bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	given := r.Variables
	for i, store := range r.Settings.Backups.Stores {
		kind, u, _ := kinds.Find(store.URL)
		credentials := kind.Credentials
		isGiven := func(s storage.Secret) bool {
			return store.Secrets[s.Name] != "" || slices.ContainsFunc(credentials.From[s.Name], func(name string) bool { return given[name] != "" })
		}
		if credentials.Resolve == nil || slices.ContainsFunc(credentials.Secrets, isGiven) {
			continue
		}

		url, secrets, err := credentials.Resolve(ctx, u)
		// Ignore the error. The remote host then gets no credentials for this store, and reports its own error to the user.
		if err != nil || secrets == nil {
			continue
		}

		r.Settings.Backups.Stores[i] = remote.Store{URL: url, Secrets: secrets}
		hasChanged = true

		// Drop the store's other credential variables, such as a profile name.
		r.Variables = maps.Clone(r.Variables)
		maps.DeleteFunc(r.Variables, func(name, _ string) bool { return option.IsCredential(kind, name) })
	}
	return hasChanged
}

// portable returns a description of a store that does not depend on the working directory or on this host's files.
func portable(rawURL string, secrets map[string]string) (s remote.Store, err error) {
	s = remote.Store{
		URL: rawURL, IsDirectory: kinds.IsDirectory(rawURL), Secrets: maps.Clone(secrets), SecretFiles: make(map[string][]byte),
	}
	if !strings.Contains(rawURL, "://") {
		s.URL, err = filepath.Abs(rawURL)
		return s, err
	}

	kind, _, _ := kinds.Find(rawURL)
	for _, secret := range kind.Credentials.Secrets {
		if file := secrets[secret.Name]; secret.File && file != "" {
			s.SecretFiles[secret.Name], err = textfile.Read(file)
			if err != nil {
				return s, fail.Usagef("%s: %w", secret.Name, err)
			}
		}
	}
	return s, nil
}
