package restorecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// need implements [option.Store.Need]. A standby db can be restored without a store.
func (o *restoreOptions) need(c *cmdline.Call) option.Need {
	if o.isNow(c) && option.IsDir(filepath.Join(dataDirOf(o.member), datadir.Standby)) {
		return option.MayUseStore
	}
	return option.UnlessFiles(c)
}

func (o *restoreOptions) isNow(c *cmdline.Call) bool {
	return slices.Equal(c.Args, []string{source.Now}) || len(c.Args) == 0 && c.IsSet("rev")
}

// openBesideStandby opens the source of the restore. It reuses a standby db in the data directory, if there is one.
func (o *restoreOptions) openBesideStandby(ctx context.Context, c *cmdline.Call) (*source.Source, error) {
	if err := o.moment.Check(c); err != nil {
		return nil, err
	}

	isNow := o.isNow(c)
	standby, err := replay.FindStandby(ctx, dataDirOf(o.member))
	if err != nil {
		// A store that the user did not name explicitly does not count, because it may belong to another cluster.
		hasNoStore := len(o.source.Store.URLs.Value()) == 0 || o.source.Store.IsImplied()
		if isNow && hasNoStore {
			return nil, err
		}
		c.Log.Warn("cannot use the standby db (prepared by etcdha restore follow); continuing without it", "error", err)
	}

	o.source.Standby = standby
	o.source.Lenient = o.member.SkipHashCheck
	if standby == nil || !isNow {
		return o.moment.OpenOnly(ctx, c, &o.source)
	}
	standby.Lenient = o.member.SkipHashCheck
	return o.storeOrStandby(ctx, c, standby)
}

// storeOrStandby opens the requested time or revision in the store. If the store is unavailable, or has older data than
// the standby db, it uses the standby db alone.
func (o *restoreOptions) storeOrStandby(ctx context.Context, c *cmdline.Call, standby *replay.Standby) (*source.Source, error) {
	store := &o.source.Store
	alone := source.FromStandby(standby, cmdline.Now)
	fits := o.fits(c, standby)
	at := fmt.Sprintf("revision %d of %s/%s, dated %s", standby.Revision, standby.Cluster, standby.Lineage,
		standby.Time.UTC().Format(time.RFC3339))
	switch {
	case len(store.URLs.Value()) > 0:
	case fits:
		return alone, nil
	default:
		return nil, fail.WithHint(fail.Usagef("no store was given, so only the standby db can be restored. That db contains the data as of %s",
			at),
			"to restore another revision, another time or another cluster, pass --store")
	}

	if err := store.Ping(ctx, c, failoverStoreTimeout); errors.Is(err, storage.ErrUnavailable) && fits {
		c.Log.Warn("the store is not responding: using the standby, which is at "+at, "error", err)
		return alone, nil
	}

	withoutStore := "to restore the standby at " + at + ": use \"now\", add --config /dev/null, and omit --store and ETCDHA_STORE"
	src, err := o.moment.OpenOnly(ctx, c, &o.source)
	if store.IsImplied() && fits && ctx.Err() == nil {
		fallBack := func(err error) *source.Source {
			c.Log.Warn("the stores configured in "+store.Settings.File+" cannot be used: using the standby, which is at "+at, "error", err)
			return alone
		}
		if err != nil {
			return fallBack(err), nil
		}
		if err := checkContinues(ctx, src, standby); err != nil {
			return fallBack(err), nil
		}
		o.fallBack = fallBack
	}

	switch {
	case err != nil:
		return nil, fail.ReplaceHint(err, "%s", strings.TrimSpace(fail.Hint(err)+"\n"+withoutStore))
	case !fits || src.Backup == nil:
	case src.Backup.Cluster.Lineage != standby.Lineage && src.Backup.Started.Before(standby.Time):
		other := src.Backup.Cluster.Name + "/" + src.Backup.Cluster.Lineage
		return nil, fail.WithHint(fail.Usagef("\"now\" is ambiguous: in the store it selects lineage (cluster history) %s, "+
			"but the standby has a different lineage. The selected lineage's newest backup is older than the standby", other),
			"to restore from the store, add --cluster %s\n%s", other, withoutStore)
	case src.Backup.Cluster.Lineage == standby.Lineage && src.LastRevision() < standby.Revision:
		c.Log.Warn("using the standby, because it has newer data than the store. The standby is at "+at, "store", src.LastRevision())
		o.fallBack = nil
		return alone, nil
	}
	return src, nil
}

// fits reports whether the standby db matches the cluster and the point in time that the user has asked for.
func (o *restoreOptions) fits(c *cmdline.Call, standby *replay.Standby) bool {
	store := &o.source.Store
	name, lineage, _ := strings.Cut(store.Cluster, "/")
	isChosen := c.IsSet("cluster") || store.HasCluster(c) && !store.Settings.IsDefault
	hasCluster := !isChosen || name == standby.Cluster && cmp.Or(lineage, standby.Lineage) == standby.Lineage
	return hasCluster && (!o.moment.IsGiven(c) || o.moment.Revision == standby.Revision)
}

// checkContinues returns an error if a backup cannot be restored in place of the standby db (the copy that "restore follow"
// keeps up to date). The backup may come from an unrelated cluster, because the configuration file at the standby's site may
// describe a different cluster.
func checkContinues(ctx context.Context, src *source.Source, standby *replay.Standby) error {
	if src == nil || src.Backup == nil {
		return nil
	}
	if src.Backup.Cluster.Lineage != standby.Lineage {
		return fmt.Errorf(
			"backup %s and the standby are from different cluster histories (lineages); to restore the backup instead of the standby, pass --store",
			src.Name)
	}
	if opens, err := src.Catalog.Decrypts(ctx, src.Backup); !opens {
		return cmp.Or(err, seal.ErrNoIdentity)
	}
	return nil
}

// failoverStoreTimeout is how long a failover waits for a store, which may have been lost with the primary site.
const failoverStoreTimeout = 10 * time.Second
