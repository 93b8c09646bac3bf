package initcmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/probe"
)

// storeURL returns the store's URL, including all settings from flags, variables and an AWS profile. The service will
// see only this URL.
func (s *setup) storeURL() (string, error) {
	given, err := s.store.KeepOne(s.Call)
	if err != nil {
		return "", err
	}

	located, err := option.Locate(s.store.WithParams(given))
	if err != nil {
		return "", err
	}

	kind, u, known := kinds.Find(located)
	switch {
	case !known, strings.Contains(given, ":") && kinds.IsDirectory(given): // opening the store will report an invalid URL
		return given, nil
	case kinds.IsDirectory(given):
		return filepath.Abs(given)
	}

	short, _, err := kind.Parse(u)
	return short, err
}

// checkStore tests the store with only the credentials that the configuration will have.
func (s *setup) checkStore(ctx context.Context, set *settings) (err error) {
	set.URL, err = s.storeURL()
	if err != nil {
		return err
	}
	kind, u, known := kinds.Find(set.URL)
	set.Remote = !kinds.IsDirectory(set.URL)
	set.Locked = known && u.Query().Has("lock-mode")
	set.addCredentials(kind.Credentials)

	if !set.Remote {
		if err := s.previewTakeover(u.Path); err != nil {
			return err
		}
	}
	if s.DryRun {
		return s.previewName(ctx, set)
	}

	// Ignore the AWS files in root's home directory, because the service cannot read them.
	if s.wantsService() {
		if err := errors.Join(os.Setenv("AWS_CONFIG_FILE", os.DevNull), os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)); err != nil {
			return err
		}
	}

	store, err := s.store.Open(ctx, s.Call, set.URL, true)
	if err != nil {
		return err
	}
	if err := s.checkName(ctx, set, store); err != nil {
		return err
	}

	var missing, optionalRight error
	stop := s.Waiting(func() string { return "check " + store.String() })
	err = probe.Run(ctx, store, probe.Options{Now: cmdline.Now, Random: cmdline.Random, Found: func(f storage.Finding) {
		if f.Asked {
			missing = cmp.Or(missing, f.Err)
		} else if errors.Is(f.Err, storage.ErrOptionalRight) {
			optionalRight = f.Err
		}
	}})
	stop()
	if err := cmp.Or(err, missing); err != nil {
		return fail.WithHint(err,
			"to see the result of each test: %s\nto see the required S3 permissions: %s",
			advice.Command("etcdha storage check"), advice.Command("etcdha init --print policy"))
	}

	s.ok("store", "%s", store)
	if optionalRight != nil {
		s.Log.Warn(optionalRight.Error(), "hint", fail.Hint(optionalRight))
	}
	s.warnOfStore(set)
	return nil
}

// previewName runs checkName during a dry run, without creating the store. Normally, it only logs that a store is
// unreachable. If a recovery key file exists, it returns every error. A real run would then restore the daemon's
// configuration from a backup, and the dry run must be able to show that configuration.
func (s *setup) previewName(ctx context.Context, set *settings) error {
	if s.hasKeyFile() && s.addedStore == "" {
		store, err := s.store.Open(ctx, s.Call, set.URL, false)
		if err != nil {
			return err
		}
		return s.checkName(ctx, set, store)
	}

	ctx, cancel := context.WithTimeout(ctx, option.LiveTimeout)
	defer cancel()

	store, err := s.store.Open(ctx, s.Call, set.URL, false)
	if err == nil {
		err = s.checkName(ctx, set, store)
		if errors.Is(err, fail.ErrUsage) {
			return err
		}
	}
	if err := cmp.Or(err, ctx.Err()); err != nil {
		s.Log.Info("cannot check whether the cluster name is already in use", "error", err)
	}
	return nil
}

// checkName refuses a cluster name if the backups under that name belong to another cluster, or are encrypted to other
// keys.
//
// If the store cannot be listed, checkName fails only if a recovery key file exists. Otherwise, it leaves the error to the
// separate test of the store, which explains the problem better.
func (s *setup) checkName(ctx context.Context, set *settings, store storage.Store) error {
	catalog := &snapshot.Catalog{Store: store, Cluster: set.Name, Now: cmdline.Now}
	if s.addedStore != "" {
		return s.checkUnused(ctx, catalog)
	}

	listed, err := catalog.Index(ctx)
	if err != nil && s.hasKeyFile() {
		return err
	}
	if len(listed) > 0 || err != nil {
		// The user has not chosen the rules that init writes, so they must not delete what may be there already.
		set.KeepAllBefore = cmdline.Now().Add(time.Second).UTC().Format(time.RFC3339) // rounded up
	}
	if len(listed) == 0 {
		return nil
	}

	cluster, err := snapshot.Connect(ctx, set.live, s.Log)
	if err != nil {
		return err
	}
	defer cluster.Close()

	err = catalog.CheckName(ctx, cluster.Newest())
	if errors.Is(err, fail.ErrUsage) {
		return fail.WithHint(err, "give this cluster its own name: add --cluster NAME")
	}
	if err != nil {
		return err
	}

	set.hasChanges, _ = changelog.Exists(ctx, store, catalog.Cluster) // an error only suppresses a warning
	set.catalogs = []*snapshot.Catalog{catalog}
	return s.checkRecoveryKey(ctx, set, catalog, cluster.Newest())
}

func (set *settings) addCredentials(c storage.Credentials) {
	for _, secret := range c.Secrets {
		switch value := c.Getenv(secret.Name); {
		case value == "", c.Alternatives && len(set.Secrets) > 0:
		case secret.File:
			set.Secrets[secret.Name] = value
		default:
			set.Secrets[secret.Name+"File"] = set.addSecret(set.secretPrefix+secret.Name, value)
		}
	}
}

func (s *setup) warnOfStore(set *settings) {
	if !set.Remote {
		s.Log.Warn("the store is a directory. Make sure that it is on storage that all nodes share. " +
			"If that storage fails, the backups are lost. A bucket is safer")
	}
	if set.Secrets["sessionTokenFile"] != "" {
		s.Log.Warn("backups will stop when these credentials expire: use long-lived credentials for the service")
	}
}
