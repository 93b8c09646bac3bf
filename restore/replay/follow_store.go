package replay

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// Newest is what a restore of now would give.
type Newest struct {
	Catalog  *snapshot.Catalog // nil if no store is open
	Backup   *snapshot.Backup  // nil with an error
	Revision int64             // with the changes after it
	Until    time.Time
	Doubt    error // why the cluster may be further
}

// copyOf names a backup in one store.
type copyOf struct{ store, id string }

// choose returns the newest backup, and sets the store to follow. The backup is nil if the standby stays as it is. While there is no
// standby, choose skips refused backups.
func (f *follower) choose(ctx context.Context, hasFailed bool) (*snapshot.Backup, error) {
	n, err := f.Choose(ctx, func(c *snapshot.Catalog, id string) bool {
		return f.db == nil && f.refused[copyOf{c.Store.String(), id}] != nil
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
	switch hasFailed = hasFailed || f.catalog == nil; {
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
	f.catalog, f.hasBackup = n.Catalog, f.hasBackup || err == nil
	return n.Backup, err
}

func (s State) isAheadOf(n Newest) bool {
	if n.Backup.Cluster.Lineage == s.Lineage {
		return s.Revision > n.Revision
	}
	return s.Time.After(n.Until)
}

// keepsUpWith reports whether the lag behind another store is normal for two running captures.
func (s State) keepsUpWith(n Newest) bool {
	const segments = 3
	return n.Backup.ID == s.Backup && (n.Revision == s.Revision || n.Until.Sub(s.Time) <= segments*s.interval)
}

// isIn reports whether Next can be used with the log in a catalog.
func (s State) isIn(c *snapshot.Catalog) bool { return s.Store == "" || s.Store == c.Store.String() }

// moveTo forgets a position in the log of another store: each log numbers its own segments.
func (s *State) moveTo(c *snapshot.Catalog) {
	if !s.isIn(c) {
		s.Next = changelog.Position{}
	}
	s.Store = c.Store.String()
}

// position returns where to go on reading.
func (s State) position() changelog.Position {
	if s.Next.Previous == "" { // nothing of this log was applied yet
		return s.Next.After(s.Revision)
	}
	return s.Next.After(s.Base)
}
