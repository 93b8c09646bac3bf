package replay

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// Newest describes the data that a restore of "now" would use.
type Newest struct {
	Catalog  *snapshot.Catalog // nil if no store is open
	Backup   *snapshot.Backup  // nil if FollowOptions.Choose returns an error
	Revision int64             // the revision that the backup and the later changes reach
	Until    time.Time
	Doubt    error // the reason why the cluster may have newer data, or nil
}

// storedBackup identifies a backup in a specific store.
type storedBackup struct{ store, id string }

// choose selects the store to follow and returns its newest backup. It returns a nil backup if the standby should not
// be rebuilt. As long as no standby exists, it skips the backups that have turned out to be unusable.
func (f *follower) choose(ctx context.Context, hasFailed bool) (*snapshot.Backup, error) {
	n, err := f.Choose(ctx, func(c *snapshot.Catalog, id string) bool {
		return f.db == nil && f.refused[storedBackup{c.Store.String(), id}] != nil
	})
	if n.Catalog == nil {
		return nil, err
	}

	s := f.state()
	if f.db != nil && s.Cluster != n.Catalog.Cluster {
		err := fail.Usagef("the directory %s already contains a standby copy of cluster %s, so it cannot be used for cluster %s",
			f.dir, s.Cluster, n.Catalog.Cluster)
		return nil, fail.WithHint(err, "use a different --data-dir, or remove that directory")
	}

	f.doubt = n.Doubt
	hasFailed = hasFailed || f.catalog == nil
	switch {
	case s.isIn(n.Catalog):
	case err != nil:
		return nil, err
	case s.isAheadOf(n) && hasFailed:
		return nil, fmt.Errorf("cannot update the standby from store %s: the standby already has newer data, from store %s",
			n.Catalog.Store, s.Store)
	case s.isAheadOf(n), !hasFailed && s.keepsUpWith(n):
		return nil, nil
	default:
		f.Log.Info("switching the standby to another store", "store", n.Catalog.Store.String())
	}

	f.catalog = n.Catalog
	f.hasBackup = f.hasBackup || err == nil
	return n.Backup, err
}

func (s State) isAheadOf(n Newest) bool {
	if n.Backup.Cluster.Lineage == s.Lineage {
		return s.Revision > n.Revision
	}
	return s.Time.After(n.Until)
}

// keepsUpWith reports whether the standby is close enough to n, the newest data in another store. Each store has its own
// change log, so it is normal for the standby to be a few segments behind n.
func (s State) keepsUpWith(n Newest) bool {
	const segments = 3
	return n.Backup.ID == s.Backup && (n.Revision == s.Revision || n.Until.Sub(s.Time) <= segments*s.interval)
}

// isIn reports whether the position s.Next is valid for the change log in c's store.
func (s State) isIn(c *snapshot.Catalog) bool { return s.Store == "" || s.Store == c.Store.String() }

// moveTo switches the state to c's store. It resets a log position from a different store, because each store's log has
// its own segment numbers.
func (s *State) moveTo(c *snapshot.Catalog) {
	if !s.isIn(c) {
		s.Next = changelog.Position{}
	}
	s.Store = c.Store.String()
}

// position returns the log position at which to continue reading.
func (s State) position() changelog.Position {
	if s.Next.Previous == "" { // no segment of this log has been applied yet
		return s.Next.After(s.Revision)
	}
	return s.Next.After(s.Base)
}
