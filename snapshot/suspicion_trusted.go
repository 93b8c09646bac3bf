package snapshot

import (
	"context"
	"errors"
	"slices"
	"strconv"
)

// NewestSuspicious returns the newest ordinary backup in a result of [Catalog.List] if it is suspicious, or nil.
// A trusted backup that is dated far in the future does not hide it.
func (c *Catalog) NewestSuspicious(backups []*Backup) *Backup {
	isOutOfOrder := func(b *Backup) bool { return b.Trusted() && c.IsFarFuture(b.Started) }
	return lastSuspicious(slices.DeleteFunc(slices.Clone(backups), isOutOfOrder))
}

// LastTrusted returns the backup with which a save compares the cluster of b, or nil. That is the newest trusted backup with
// the same cluster id, or else with any id. It searches all lineages, and does not check signatures.
func (c *Catalog) LastTrusted(ctx context.Context, b *Backup) (*Backup, error) {
	everything := *c
	everything.Lineage, everything.VerifyKeys = "", nil
	listed, err := everything.Index(ctx)
	if err != nil {
		return nil, err
	}

	clusterID, _ := strconv.ParseUint(b.Cluster.ID, 16, 64) // an invalid id matches no lineage
	recent, _, err := everything.recent(ctx, listed, clusterID)
	if err != nil {
		return nil, err
	}
	return everything.findTrusted(ctx, listed, recent)
}

// findTrusted is [Catalog.LastTrusted] for a result of [Catalog.recent]. If the store fails to return some manifests, it
// returns that error together with the best of the others.
func (c *Catalog) findTrusted(ctx context.Context, listed []Listing, recent []*Backup) (*Backup, error) {
	if b := lastTrusted(recent); b != nil {
		return b, nil
	}

	found, _ := c.newest(ctx, listed, wanted{}) // a failure of the store is among the problems

	// If every trusted backup has a wrong date, they still show what the cluster had.
	isMisdated := func(p Passed) bool { return errors.Is(p.Reason, ErrMisdated) }
	if found.Backup == nil && slices.ContainsFunc(found.Passed, isMisdated) {
		withoutClock := *c
		withoutClock.Now = nil
		found, _ = withoutClock.newest(ctx, listed, wanted{})
	}
	return found.Backup, storeFailure(found.problems)
}
