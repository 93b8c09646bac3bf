package snapshot

import (
	"context"
	"errors"
	"slices"
	"strconv"
)

// NewestSuspicious looks at the newest backup that is not an emergency backup. It returns that backup if it is suspicious
// (seems to have lost data), and nil otherwise. A backup that is dated far in the future and is not suspicious does not
// count as the newest. The argument is a result of [Catalog.List].
func (c *Catalog) NewestSuspicious(backups []*Backup) *Backup {
	isOutOfOrder := func(b *Backup) bool { return b.Trusted() && c.IsFarFuture(b.Started) }
	return lastSuspicious(slices.DeleteFunc(slices.Clone(backups), isOutOfOrder))
}

// LastTrusted returns the backup with which a save compares the cluster to detect data loss. This is the newest trusted backup
// with the same cluster id as b. If there is none, it is the newest trusted backup with any cluster id, or nil. LastTrusted
// searches all lineages and does not check signatures.
func (c *Catalog) LastTrusted(ctx context.Context, b *Backup) (*Backup, error) {
	everything := *c
	everything.Lineage = ""
	everything.VerifyKeys = nil
	listed, err := everything.Index(ctx)
	if err != nil {
		return nil, err
	}

	clusterID, _ := strconv.ParseUint(b.Cluster.ID, 16, 64) // an invalid id matches no lineage
	recent, _, err := everything.recentBackups(ctx, listed, clusterID)
	if err != nil {
		return nil, err
	}
	return everything.findTrusted(ctx, listed, recent)
}

// findTrusted implements [Catalog.LastTrusted], given the result of [Catalog.recentBackups]. If the store fails to
// return some manifests, it returns the best readable backup along with the store's error.
func (c *Catalog) findTrusted(ctx context.Context, listed []Listing, recent []*Backup) (*Backup, error) {
	if b := lastTrusted(recent); b != nil {
		return b, nil
	}

	found, _ := c.newest(ctx, listed, searchFilter{}) // store failures are also recorded in found.problems

	// If the search skipped every trusted backup because it is dated in the future, search again without checking dates.
	// Even a backup with a wrong date shows what data the cluster had.
	isMisdated := func(p Passed) bool { return errors.Is(p.Reason, ErrMisdated) }
	if found.Backup == nil && slices.ContainsFunc(found.Passed, isMisdated) {
		withoutClock := *c
		withoutClock.Now = nil
		found, _ = withoutClock.newest(ctx, listed, searchFilter{})
	}
	return found.Backup, storeFailure(found.problems)
}
