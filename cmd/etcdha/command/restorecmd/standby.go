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
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/storage"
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

// storeOrStandby opens the requested time or revision in the store. It uses the standby db alone if the store has older
// data. If the store cannot be read, the user has to ask for the standby db by its revision.
func (o *restoreOptions) storeOrStandby(ctx context.Context, c *cmdline.Call, standby *replay.Standby) (*source.Source, error) {
	store := &o.source.Store
	hasStore := len(store.URLs.Value()) > 0
	switch fits := o.fits(c, standby); {
	case fits && hasStore:
	case fits:
		return source.FromStandby(standby, cmdline.Now), nil
	case hasStore:
		src, err := o.moment.OpenOnly(ctx, c, &o.source)
		return src, withHintLine(err, advice.Hintf(
			`to restore the standby at %s: use "now", add --config /dev/null, and omit --store and ETCDHA_STORE`, describeStandby(standby)))
	default:
		return nil, fail.WithHint(fail.Usagef("no store was given, so only the standby db can be restored. That db contains the data as of %s",
			describeStandby(standby)),
			"to restore another revision, another time or another cluster, pass --store")
	}

	// A preview changes nothing, and --rev names the revision of the standby. In both cases, newer data does not matter.
	isExact := o.moment.IsGiven(c)
	if err := store.Ping(ctx, c, failoverStoreTimeout); errors.Is(err, storage.ErrUnavailable) {
		return o.withoutStore(c, standby, err, isExact || o.preview.wanted)
	}

	src, err := o.moment.OpenOnly(ctx, c, &o.source)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	suffices := isExact || o.preview.wanted && store.IsImplied()
	if err != nil {
		return o.withoutStore(c, standby, err, suffices || store.IsImplied() && o.lacksCluster(err))
	}
	return o.newerOf(c, src, standby, suffices)
}

// lacksCluster reports whether all stores were read, and err only says that no backup in them can be chosen.
func (o *restoreOptions) lacksCluster(err error) bool {
	wereRead := o.source.Stores != nil && len(o.source.Stores.Failed) == 0
	return wereRead && errors.Is(err, fail.ErrUsage) && !errors.Is(err, option.ErrChoice)
}

// newerOf chooses between the data in the store and the standby db. See [restoreOptions.withoutStore] for suffices.
func (o *restoreOptions) newerOf(c *cmdline.Call, src *source.Source, standby *replay.Standby, suffices bool) (*source.Source, error) {
	if src.Backup == nil { // a file with the name "now"
		return src, nil
	}

	// The default configuration file at the standby's site may describe a different cluster.
	isOther := src.Backup.Cluster.Lineage != standby.Lineage
	isOlder := src.Backup.Started.Before(standby.Time)
	isImplied := o.source.Store.IsImplied()
	switch {
	case !isOther:
	case isImplied || suffices && isOlder:
		return o.withoutStore(c, standby, fmt.Errorf("backup %s and the standby are from different cluster histories (lineages); "+
			"to restore the backup instead of the standby, pass --store", src.Name), true)
	case isOlder:
		other := src.Backup.Cluster.Name + "/" + src.Backup.Cluster.Lineage
		return nil, fail.WithHint(fail.Usagef("\"now\" is ambiguous: in the store it selects lineage (cluster history) %s, "+
			"but the standby has a different lineage. The selected lineage's newest backup is older than the standby", other),
			"to restore from the store, add --cluster %s\n%s", other, o.standbyLine(c, standby))
	default:
		return src, nil
	}

	if src.LastRevision() < standby.Revision {
		c.Log.Warn("using the standby, because it has newer data than the store. The standby is at "+describeStandby(standby),
			"store", src.LastRevision())
		return source.FromStandby(standby, cmdline.Now), nil
	}

	suffices = suffices || src.LastRevision() == standby.Revision
	o.fallBack = func(err error) (*source.Source, error) { return o.withoutStore(c, standby, err, suffices) }
	return src, nil
}

// withoutStore handles a store that cannot supply the data. If suffices is true, the store has nothing that the user wants
// and the standby db lacks, so it returns the standby db. Otherwise it refuses.
func (o *restoreOptions) withoutStore(c *cmdline.Call, standby *replay.Standby, why error, suffices bool) (*source.Source, error) {
	if suffices {
		c.Log.Warn("the store cannot be used: using the standby, which is at "+describeStandby(standby), "error", why)
		return source.FromStandby(standby, cmdline.Now), nil
	}

	// A wrong command line and damaged data keep their exit codes.
	isExplained := errors.Is(why, option.ErrChoice) || errors.Is(why, fail.ErrUsage) || errors.Is(why, fail.ErrVerification)
	if !isExplained && o.source.IsFinal {
		why = fail.As(fail.ErrUnsafe, fmt.Errorf("the store cannot be read, and may have newer data than the standby: %w", why))
	}
	return nil, withHintLine(why, o.standbyLine(c, standby))
}

// standbyLine returns the part of a hint with the command line that restores the standby db, even without the store.
func (o *restoreOptions) standbyLine(c *cmdline.Call, standby *replay.Standby) advice.Hint {
	until := standby.Time
	if standby.Complete.After(until) { // an idle cluster
		until = standby.Complete
	}
	return advice.Hintf("to restore the standby at revision %d, which is %s, without the store:\n  %s",
		standby.Revision, option.Age(until), o.source.CommandWith(c, source.Now, standby.Revision))
}

func describeStandby(standby *replay.Standby) string {
	return fmt.Sprintf("revision %d of %s/%s, dated %s", standby.Revision, standby.Cluster, standby.Lineage,
		standby.Time.UTC().Format(time.RFC3339))
}

// withHintLine appends a line to the hint of err. It returns nil for a nil error.
func withHintLine(err error, line advice.Hint) error {
	return fail.ReplaceHint(err, "%s", advice.Lines(fail.Hint(err), line))
}

// fits reports whether the standby db matches the cluster and the point in time that the user has asked for.
func (o *restoreOptions) fits(c *cmdline.Call, standby *replay.Standby) bool {
	store := &o.source.Store
	name, lineage, _ := strings.Cut(store.Cluster, "/")
	isChosen := c.IsSet("cluster") || store.HasCluster(c) && !store.Settings.IsDefault
	hasCluster := !isChosen || name == standby.Cluster && cmp.Or(lineage, standby.Lineage) == standby.Lineage
	return hasCluster && (!o.moment.IsGiven(c) || o.moment.Revision == standby.Revision)
}

// failoverStoreTimeout is how long a failover waits for a store, which may have been lost with the primary site.
const failoverStoreTimeout = 10 * time.Second
