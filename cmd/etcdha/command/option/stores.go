package option

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

// OpenAll opens all stores, and prepares each for reading with [Store.FindBackups]. It is only for commands that delete
// nothing. It fails only if no store can be opened. requestTimeout limits each request to a store; see
// [source.Stores.Limit].
func (o *Store) OpenAll(ctx context.Context, c *cmdline.Call, requestTimeout time.Duration) (*source.Stores, error) {
	if err := o.CheckGiven(); err != nil {
		return nil, err
	}

	keys, err := o.NewCatalog(ctx) // no time limit, because it may prompt for a passphrase
	if err != nil {
		return nil, err
	}
	keys.Log = c.Log
	o.WarnOfOthers(c)

	stores := &source.Stores{Limit: requestTimeout, Log: c.Log}
	err = stores.Add(ctx, o.URLs.Value(), func(ctx context.Context, url string) (_ *snapshot.Catalog, err error) {
		catalog := *keys
		catalog.Store, err = o.Open(ctx, c, url, false)
		return &catalog, err
	})
	if err == nil {
		_, err = source.Read(ctx, stores, func(ctx context.Context, s source.Store) (any, error) { return nil, o.FindBackups(ctx, c, s.Catalog) })
	}
	if err == nil {
		err = agreeOnCluster(ctx, stores, keys.Cluster)
	}
	if err != nil {
		return nil, err
	}
	return stores, nil
}

// agreeOnCluster makes all catalogs use the same cluster name, after each store has selected a name on its own.
func agreeOnCluster(ctx context.Context, stores *source.Stores, cluster string) error {
	if !slices.ContainsFunc(stores.Open, func(s source.Store) bool { return s.Catalog.Cluster != stores.Open[0].Catalog.Cluster }) {
		return nil
	}

	found, err := source.Read(ctx, stores, func(ctx context.Context, s source.Store) ([]string, error) {
		if listed, err := s.Catalog.Index(ctx); len(listed) == 0 {
			return nil, err
		}
		return []string{s.Catalog.Cluster}, nil
	})

	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(found...))))
	if len(names) == 1 {
		cluster = names[0]
	} else if len(names) > 1 && !slices.Contains(names, cluster) {
		return fail.WithHint(fail.Usagef("the stores hold different clusters: %s", strings.Join(names, ", ")), "--cluster NAME chooses one")
	}

	for _, s := range stores.Open {
		s.Catalog.Cluster = cluster
	}
	return err
}

// Ping returns an error unless one of the stores can be listed within a limit. Opening a store for reading can take much longer.
func (o *Store) Ping(ctx context.Context, c *cmdline.Call, limit time.Duration) error {
	cluster, _, _ := strings.Cut(o.Cluster, "/")
	stores := &source.Stores{Limit: limit, Log: c.Log}
	return stores.Add(ctx, o.URLs.Value(), func(ctx context.Context, url string) (*snapshot.Catalog, error) {
		store, err := o.Open(ctx, c, url, false)
		if err == nil {
			_, err = changelog.Exists(ctx, store, cluster)
		}
		return nil, err
	})
}

// answerTimeout limits a short call to a store. It allows for a slow server, and for a file system that is mounted on first use.
const answerTimeout = 30 * time.Second

// slowAnswer is how long a store may take before a command says that it waits.
const slowAnswer = answerTimeout / 6

// callStore makes a short call to a store. It abandons a call that hangs, for example on a dead network mount.
func callStore[T any](
	ctx context.Context, log *slog.Logger, url string, limit time.Duration, call func(context.Context) (T, error),
) (T, error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	slow := time.AfterFunc(slowAnswer, func() { log.Info("waiting for a store", "store", source.Place(url)) })
	defer slow.Stop()

	value, err := timer.Within(limited, log, 0, func() (T, error) { return call(limited) })
	switch {
	case err == nil || limited.Err() == nil:
		return value, err
	case ctx.Err() != nil:
		return value, context.Cause(ctx)
	}
	return value, fail.WithHint(fmt.Errorf("open store %s: %w: no answer in %s", source.Place(url), storage.ErrUnavailable, limit),
		"check the file server or the bucket's server, and the network")
}
