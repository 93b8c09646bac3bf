package initcmd

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/cronjobs/installation"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/kinds"
)

// bucketInterval is the captureInterval that the template of the configuration chooses for a bucket.
const bucketInterval = 10 * time.Second

// addStore implements --add-store. It changes the configuration only after the store has passed its test.
func (s *setup) addStore(ctx context.Context, f *config.File) error {
	i := slices.IndexFunc(f.Clusters, func(c config.Cluster) bool { return c.Name == s.store.Cluster })
	if len(f.Clusters) == 1 {
		i = 0
	}
	if i < 0 {
		return fail.WithHint(fail.Usagef("%s has no cluster named %s", s.config, s.store.Cluster), "add --cluster NAME")
	}
	c := f.Clusters[i]

	s.store.URLs = *cli.NewStringSlice(s.addedStore)
	url, err := s.storeURL()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(c.Stores, func(store config.Store) bool { return option.SamePlace(store.URL, url) }) {
		s.ok("configuration", "%s already has this store", s.config)
		return nil
	}

	widened := c
	widened.Stores = []config.Store{{Name: "in --add-store", URL: url}}
	if refused := daemon.PlainBuckets(widened); len(refused) > 0 {
		return refused[0]
	}

	name := freeStoreName(f)
	set := &settings{Name: c.Name, Secrets: map[string]string{}, contents: map[string]string{}, secretPrefix: name + "-"}
	if err := s.checkStore(ctx, set); err != nil || s.Would("add the store %s to %s", name, s.config) {
		return err
	}

	// A running daemon follows its configuration at once, so it first needs the right to write to the directory.
	if _, place, _ := kinds.Find(url); s.wantsService() && !set.Remote {
		if err := s.installer.Prepare(ctx, f, append(option.StoreDirs(f), place.Path)); err != nil {
			return err
		}
	}
	return s.writeStore(set, name)
}

func freeStoreName(f *config.File) string {
	for n := len(f.Stores) + 1; ; n++ {
		name := fmt.Sprint("store", n)
		if !slices.ContainsFunc(f.Stores, func(store config.Store) bool { return store.Name == name }) {
			return name
		}
	}
}

// checkUnused refuses a store that has backups under the cluster's name, because the cluster's retention rules would prune them.
func (s *setup) checkUnused(ctx context.Context, catalog *snapshot.Catalog) error {
	listed, err := catalog.Index(ctx)
	if err != nil || len(listed) == 0 {
		return err
	}
	return fail.WithHint(fail.Usagef("%s already has backups of %s, which the daemon would prune", catalog.Store, catalog.Cluster),
		"choose another prefix or directory, or add the store to %s yourself", s.config)
}

// writeStore writes the credentials of a new store, and adds the store to the configuration.
func (s *setup) writeStore(set *settings, name string) error {
	edited, c, err := s.withStore(set, name)
	if err != nil {
		return fail.WithHint(fail.As(fail.ErrUsage, fmt.Errorf("cannot add the store to %s: %w", s.config, err)),
			"add it yourself, to stores and to the list of the cluster; then run %s", advice.Command("etcdha init"+s.Repeat("config")))
	}

	for secret, content := range set.contents {
		if err := (file{filepath.Join(filepath.Dir(s.config), secret), content}).create(secretMode); err != nil {
			return err
		}
	}
	if err := host.WriteFile(s.config, edited); err != nil {
		return err
	}

	s.ok("configuration", "%s now has the store %s", s.config, name)
	if set.Remote && slices.Contains(c.Capture, name) && c.CaptureInterval < bucketInterval {
		s.warn("capture", "costs about $20 a month on S3, and $2 with captureInterval: %s in the configuration", bucketInterval)
	}
	return nil
}

// withStore returns the text of the configuration with a new store, and the cluster as that text describes it.
func (s *setup) withStore(set *settings, name string) (string, config.Cluster, error) {
	content, err := textfile.Read(s.config)
	if err != nil {
		return "", config.Cluster{}, err
	}

	if !bytes.HasPrefix(content, []byte("\ufeff")) { // UTF-8 keeps its byte order mark
		content = textfile.Decode(content)
	}

	set.Secrets["url"] = set.URL
	edited, err := installation.AddStore(string(content), set.Name, name, set.Secrets)
	if err != nil {
		return "", config.Cluster{}, err
	}

	options := config.WithoutSecrets()
	options.ReadConfig = func(string) ([]byte, error) { return []byte(edited), nil }
	f, err := config.Read(s.config, options)
	if err != nil {
		return "", config.Cluster{}, err
	}

	// Clusters can share one list of stores. The daemon would then prune the other clusters' backups in the new store.
	users := slices.DeleteFunc(f.Clusters, func(c config.Cluster) bool {
		return !slices.ContainsFunc(c.Stores, func(store config.Store) bool { return store.Name == name })
	})
	if len(users) != 1 || users[0].Name != set.Name {
		return "", config.Cluster{}, fmt.Errorf("cluster %s has no list of stores of its own", set.Name)
	}
	return edited, users[0], nil
}
