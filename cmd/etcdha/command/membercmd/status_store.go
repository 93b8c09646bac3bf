package membercmd

import (
	"context"
	"errors"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	clusterstatus "github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/observed"
)

// readStore returns the newest trusted backup and all later backups of each store, or nil if no store can be read. If
// member is not nil, only backups of that member's cluster are returned.
//
// Call readStore before observing the members, so that no backup is newer than the observation. An unresponsive store
// delays the call by at most [option.LiveTimeout].
func (o *memberStatusOptions) readStore(ctx context.Context, c *cmdline.Call, member *snapshot.Member) []clusterstatus.Store {
	if len(o.store.URLs.Value()) == 0 {
		return nil
	}

	store := o.store
	// Do not load identities. Manifests are not encrypted, and loading an identity could prompt for a passphrase.
	store.Identities = cli.StringSlice{}
	stores, err := store.OpenAll(ctx, c, option.LiveTimeout)
	if err != nil {
		c.Log.Warn("cannot compare the members with the backups in the store", "error", err)
		return nil
	}

	found, _ := source.Read(ctx, stores, func(ctx context.Context, s source.Store) (clusterstatus.Store, error) {
		search := snapshot.Search{Ref: snapshot.Latest, AnyLineage: true}
		if member != nil {
			own, err := s.Catalog.Whose(ctx, member, nil)
			if err != nil {
				return clusterstatus.Store{}, err
			}
			search.Skip = func(l snapshot.Listing) bool { return own.IsOther(l.Lineage) }
		}

		newest, err := s.Catalog.Find(ctx, search)
		if newest.Doubt != nil {
			c.Log.Warn("comparing the members with an older backup, because the newest backup cannot be read", "error", newest.Doubt)
		}
		found := clusterstatus.Store{Name: s.Catalog.Store.String(), Read: cmdline.Now()}
		if errors.Is(err, fail.ErrUsage) { // the store has no trusted backup
			return found, nil
		}
		if err != nil {
			return found, err
		}

		for _, b := range append([]*snapshot.Backup{newest.Backup}, newest.Later()...) {
			found.Backups = append(found.Backups, observed.Backup(b))
		}
		return found, nil
	})

	for _, failed := range stores.Failed {
		c.Log.Warn("cannot compare the members with the backups in the store", "error", failed.Reason)
	}
	return found
}

// readOwnBackups reads the stores again, skipping the backups of other clusters with the same name. On failure, it
// returns the earlier result unchanged.
func (o *memberStatusOptions) readOwnBackups(
	ctx context.Context, c *cmdline.Call, config snapshot.EtcdConfig, before []clusterstatus.Store,
) []clusterstatus.Store {
	cluster, err := snapshot.Connect(ctx, config, c.Log)
	if err != nil {
		return before
	}
	defer cluster.Close()

	if own := o.readStore(ctx, c, cluster.Newest()); len(own) >= len(before) {
		return own
	}
	return before
}

// findLost returns a finding if a backup contains data that the cluster has lost.
func findLost(ctx context.Context, m *option.Cluster, o *membership.Observation, before []clusterstatus.Store) []membership.Finding {
	seen := observed.Identity(o)
	if seen.Revision == 0 || len(before) == 0 {
		return nil
	}

	if client, ok := m.Client.(observed.Connector); ok {
		seen.LacksKubeSystem = observed.LacksKubeSystem(ctx, client, o)
	}

	if lost := clusterstatus.FindLost(&seen, before); lost != nil {
		remedies := clusterstatus.Remedies{Recover: option.CommandsFor(o).Recover()}
		return []membership.Finding{{Severity: membership.Critical, Code: finding.DataLost, Text: lost.String(), Remedy: remedies.Lost()}}
	}
	return nil
}
