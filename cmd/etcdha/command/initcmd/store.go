package initcmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/probe"
	"github.com/etcdha/etcdha/storage/seal"
)

// storeURL returns the store with all settings of flags and variables, which the service will not have.
func (s *setup) storeURL() (string, error) {
	given, err := s.store.KeepOne(s.Call)
	if err != nil {
		return "", err
	}
	kind, u, known := kinds.Find(option.WithVariables(s.store.WithParams(given)))
	switch {
	case !known, strings.Contains(given, ":") && kinds.IsDirectory(given): // opening it gives the error or the hint
		return given, nil
	case kinds.IsDirectory(given):
		return filepath.Abs(given)
	}
	short, _, err := kind.Parse(u)
	return short, err
}

// checkStore tests the store with only the credentials that the configuration will have.
func (s *setup) checkStore(ctx context.Context, set *settings) (err error) {
	if set.URL, err = s.storeURL(); err != nil {
		return err
	}
	kind, u, known := kinds.Find(set.URL)
	set.Remote, set.Locked = !kinds.IsDirectory(set.URL), known && u.Query().Has("lock-mode")
	set.addCredentials(kind.Credentials)
	if s.DryRun {
		return s.previewName(ctx, set)
	}
	if s.wantsService() { // it cannot read the files in the home of root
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
	var missing error
	stop := s.Waiting(func() string { return "check " + store.String() })
	err = probe.Run(ctx, store, probe.Options{Now: cmdline.Now, Random: cmdline.Random, Found: func(f storage.Finding) {
		if f.Asked {
			missing = cmp.Or(missing, f.Err)
		}
	}})
	stop()
	if err := cmp.Or(err, missing); err != nil {
		return fail.WithHint(err, "etcdha storage check shows each test, and etcdha init --print policy the rights that S3 has to grant")
	}
	s.ok("store", "%s", store)
	s.warnOfStore(set)
	return nil
}

// previewName is checkName for a dry run, which creates no store, and also works without one.
func (s *setup) previewName(ctx context.Context, set *settings) error {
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
		s.Log.Info("it is not known whether the name is taken", "error", err)
	}
	return nil
}

// checkName refuses a name that another cluster has in the store, or that has other keys.
// It leaves a store that fails to the probe, which explains more.
func (s *setup) checkName(ctx context.Context, set *settings, store storage.Store) error {
	catalog := &snapshot.Catalog{Store: store, Cluster: set.Name, Now: cmdline.Now}
	if listed, _ := catalog.Index(ctx); len(listed) == 0 {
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
	return s.checkRecoveryKey(ctx, catalog, cluster.Newest())
}

// checkRecoveryKey refuses to go on with another key than the cluster's backups have. The key in the safe would open nothing new.
func (s *setup) checkRecoveryKey(ctx context.Context, catalog *snapshot.Catalog, m *snapshot.Member) error {
	newest, err := newestEncrypted(ctx, catalog, m)
	if err != nil {
		return err
	}
	if newest == nil {
		s.Log.Warn("the job prune will thin out the backups that the store has of this name", "cluster", catalog.Cluster)
		return nil
	}
	var given seal.Recipients
	recovery, err := loadKey(s.recoveryKey)
	if err := cmp.Or(err, given.Add(recovery.recipient)); err != nil {
		return err
	}
	if !slices.Contains(newest.Encryption.Recipients, given.Fingerprints()[0]) {
		return fail.WithHint(fail.Usagef("this cluster has keys already: backup %s is encrypted, and not for %s", newest.ID, s.recoveryKey),
			"to add this node, run on a node that has the service: %s\n"+
				"if no such node is left, add the key from the safe: --recovery-key FILE\n"+
				"to begin again with new keys, use another name: --cluster NAME", joinNode)
	}
	s.Log.Warn("the recovery key stays; other keys of the earlier backups are not kept, and the job prune will thin those out",
		"hint", "all nodes need the same /etc/etcdha")
	return nil
}

// newestEncrypted returns nil if the cluster of m has no encrypted backup.
func newestEncrypted(ctx context.Context, catalog *snapshot.Catalog, m *snapshot.Member) (*snapshot.Backup, error) {
	all, problems, err := catalog.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range problems {
		if errors.Is(p.Err, storage.ErrUnavailable) {
			return nil, p.Err
		}
	}
	own, err := catalog.Whose(ctx, m, all)
	if err != nil {
		return nil, err
	}
	isOfRival := func(b *snapshot.Backup) bool { // a cluster with new addresses takes its own past for that of another one
		return own.IsOther(b.Cluster.Lineage) && !own.IsNewcomer
	}
	for _, b := range slices.Backward(all) {
		if b.Encryption != nil && !isOfRival(b) {
			return b, nil
		}
	}
	return nil, nil
}

func (set *settings) addCredentials(c storage.Credentials) {
	for _, secret := range c.Secrets {
		switch value := c.Getenv(secret.Name); {
		case value == "", c.Alternatives && len(set.Secrets) > 0:
		case secret.File:
			set.Secrets[secret.Name] = value
		default:
			set.Secrets[secret.Name+"File"] = set.addSecret(secret.Name, value)
		}
	}
}

func (s *setup) warnOfStore(set *settings) {
	if !set.Remote {
		s.Log.Warn("backups in a directory are lost with its disk, and all nodes need the same directory: prefer a bucket")
	}
	if set.Secrets["sessionTokenFile"] != "" {
		s.Log.Warn("these credentials expire, and the backups then stop: give the service lasting ones")
	}
}
