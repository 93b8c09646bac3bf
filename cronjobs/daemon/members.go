package daemon

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
)

// fallbackFinder returns the member finder for a single run (daemon --once). The run's job and its election share the finder.
//
// It returns nil for a daemon, because a daemon remembers the members. It also returns nil for the defrag job: on a cloned
// machine, that job would disturb the members of the original cluster.
func (s *Service) fallbackFinder(c config.Cluster) *endpoints.Finder {
	if s.Single == nil || s.Single.Job == jobname.Defrag {
		return nil
	}

	finder := endpoints.NewFinder(&c, s.log.With("cluster", c.Name))
	finder.UseFallback(func(ctx context.Context) (string, []string, error) { return s.membersInBackup(ctx, c) })

	shared, _ := s.finders.LoadOrStore(c.Name, finder)
	return shared.(*endpoints.Finder)
}

// membersInBackup implements [endpoints.FromBackup].
func (s *Service) membersInBackup(ctx context.Context, c config.Cluster) (clusterID string, urls []string, _ error) {
	latest := func(ctx context.Context, _ string, catalog *snapshot.Catalog) (*snapshot.Backup, error) {
		catalog.ListsRecent = true
		found, err := catalog.Find(ctx, snapshot.Search{Ref: snapshot.Latest})
		if errors.Is(err, fail.ErrUsage) { // the store has no backups, or has backups of two clusters
			return nil, nil
		}
		return found.Backup, err
	}
	backups, err := jobs.AskStores(ctx, c, s.Jobs, latest)
	backups = slices.DeleteFunc(backups, func(b *snapshot.Backup) bool { return b == nil || b.Origin == nil })
	if len(backups) == 0 {
		return "", nil, err
	}

	newest := slices.MaxFunc(backups, func(a, b *snapshot.Backup) int { return a.Started.Compare(b.Started) })
	return newest.Cluster.ID, slices.Concat(slices.Collect(maps.Values(newest.Origin.ClientURLs))...), nil
}
