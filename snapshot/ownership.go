package snapshot

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Several clusters can save under one name: clones, restored copies, and unrelated clusters. Two clusters that have run at the
// same time are called rivals. Three rules keep their backups apart:
//
//  1. A cluster is identified by its history, never by an address or a host name. It continues a lineage if its id, raft log and
//     content continue the newest backup (findOwn). A clone is therefore detected only once its content differs.
//  2. Two lineages compete only while both receive backups (contenders). During that time, neither cluster prunes the other's
//     backups, and a restore without a live cluster asks the user to choose. An inactive lineage stops competing (hasEnded).
//     If it belongs to the original cluster, a restore keeps asking for 30 days (mayBeOriginal).
//  3. Uncertain ownership does not stop a prune. A prune without a live cluster is refused only while two clusters save
//     alternately (choosePruned). A prune keeps the last backup before each address change (beforeMoves).
//
// No rule refuses a backup. A cluster that continues no lineage starts a new lineage.

// Ownership says which backups belong to a given cluster, among all backups stored under its name. A lineage that appears in
// none of the fields is an earlier lineage of the same cluster.
type Ownership struct {
	// Newest is the newest ordinary (non-emergency) backup in the lineage that the cluster is still on. It is nil if the
	// cluster's next backup will start a new lineage.
	Newest *Backup

	// Others lists the lineages of other clusters. This cluster never counts, compares with or prunes their backups.
	Others []OtherCluster

	// Lineage is the lineage that the cluster continues. If it continues none, Lineage is the lineage that it probably used
	// last, or "".
	Lineage string

	// SharedSince is the earliest time at which another cluster may have used the same name. It is zero if the name was
	// never shared.
	SharedSince time.Time

	// IsNewcomer is set if the store has lineages, but none matches the cluster's id or data.
	IsNewcomer bool

	// NeedsBackup is set if another active cluster uses the same name, but this cluster's newest backup does not mention the
	// other cluster yet. A new backup would list the other cluster in [Origin.Rivals].
	NeedsBackup bool
}

// OtherCluster is a lineage of another cluster with the same name.
type OtherCluster struct {
	Newest *Backup
	Ended  bool // the lineage was retired or replaced, or no longer receives backups
}

// IsOther reports whether a lineage belongs to another cluster.
func (o *Ownership) IsOther(lineage string) bool {
	return slices.ContainsFunc(o.Others, func(other OtherCluster) bool { return other.Newest.Cluster.Lineage == lineage })
}

// Whose determines which backups belong to the cluster of member m. If m is nil, Whose uses the cluster that wrote c.Lineage.
// If c.Lineage is also empty, it uses the cluster that wrote the newest lineage.
//
// A caller that has already read the backups of all lineages can pass them as knownBackups. Whose then reads no manifest
// again.
func (c *Catalog) Whose(ctx context.Context, m *Member, knownBackups []*Backup) (*Ownership, error) {
	return ownershipOf(c.searchByMember(ctx, m, knownBackups))
}

// WhoseLive is like [Catalog.Whose], but gets the member from [Catalog.Connect]. An unreachable cluster is not an error.
func (c *Catalog) WhoseLive(ctx context.Context, known []*Backup) (*Ownership, error) {
	return ownershipOf(c.searchLive(ctx, known))
}

func ownershipOf(w *ownerSearch, err error) (*Ownership, error) {
	if err != nil {
		return nil, err
	}

	// An unavailable store is an error, but a damaged backup is not.
	return &w.Ownership, unavailableError(w.problems)
}

func (c *Catalog) searchByMember(ctx context.Context, m *Member, known []*Backup) (*ownerSearch, error) {
	w := &ownerSearch{Catalog: *c, member: m}
	if m != nil {
		w.status = m.Status
	}
	for _, b := range known {
		w.listed = append(w.listed, Listing{ID: b.ID, Lineage: b.Cluster.Lineage, backup: *b})
	}
	return w, w.decide(ctx)
}

func (c *Catalog) searchLive(ctx context.Context, known []*Backup) (*ownerSearch, error) {
	if c.Connect != nil {
		if cluster, err := c.Connect(ctx); err == nil {
			defer cluster.Close()
			return c.searchByMember(ctx, cluster.Newest(), known)
		}
	}
	return c.searchByMember(ctx, nil, known)
}

// ownerSearch is the state of one call of [Catalog.Whose].
type ownerSearch struct {
	Catalog
	status *pb.StatusResponse // nil without a live cluster

	// member is a member of the live cluster. It is nil if there is no connection, even if the cluster's status is known.
	// Without a member, the cluster's etcd keys cannot be compared with a backup.
	member *Member

	// listed holds the backups in the store, and is nil until the store has been listed. If [ownerSearch.decide] finds
	// backups of other clusters, it removes them from this list.
	listed []Listing

	Ownership
	all []*lineageSummary // all lineages, oldest first
	own *lineageSummary   // the lineage that the cluster continues, or nil

	// presumed is the lineage that the cluster continues. If the cluster continues no lineage, presumed is the lineage that
	// it most likely used last, or nil.
	presumed *lineageSummary

	latest   []*Backup // the result of [Catalog.recentBackups]
	problems []Problem // the recent backups that could not be read
	compared map[string]markComparison
}

// searchByStatus determines the ownership for a caller that has the cluster's status, but no Member. listed may be nil.
func (c *Catalog) searchByStatus(ctx context.Context, s *pb.StatusResponse, listed []Listing) (*ownerSearch, error) {
	w := &ownerSearch{Catalog: *c, status: s, listed: slices.Clone(listed)}
	if c.Connect != nil {
		// Go on without a connection if connecting fails. Returning the error would make a slow etcd member look like a
		// failure of the store.
		if cluster, err := c.Connect(ctx); err == nil {
			defer cluster.Close()
			w.member = cluster.Newest()
		}
	}
	return w, w.decide(ctx)
}

// decide reads the lineages in the store and fills in w.Ownership.
func (w *ownerSearch) decide(ctx context.Context) (err error) {
	assumed := w.Catalog.Lineage
	w.Catalog.Lineage = ""
	w.compared = make(map[string]markComparison)

	if w.listed == nil {
		w.listed, err = w.Index(ctx)
		if err != nil {
			return err
		}
	}
	w.all, _, err = w.summarizeLineages(ctx, w.listed)
	if err != nil || len(w.listed) == 0 {
		return err
	}

	if w.status == nil {
		w.assume(assumed)
		return nil
	}

	w.latest, w.problems, err = w.recentBackups(ctx, w.listed, w.status.Header.ClusterId)
	if err != nil {
		return err
	}

	w.own = w.findOwn(ctx)
	if w.own != nil {
		w.Newest = w.own.head
	}

	w.findOthers(ctx)
	if len(w.Others) > 0 {
		w.listed = slices.DeleteFunc(w.listed, func(l Listing) bool { return w.IsOther(l.Lineage) })
		w.latest, w.problems, err = w.recentBackups(ctx, w.listed, w.status.Header.ClusterId)
	}

	// Return an error if ctx was canceled. A canceled comparison of keys reports no difference, so the ownership that was
	// derived from it may be wrong.
	return cmp.Or(err, ctx.Err())
}

// assume fills in w.Ownership when there is no live cluster to compare with the backups. It assumes that the user's cluster
// wrote the given lineage or, failing that, the newest lineage. Because this is only a guess, w.Newest stays nil.
func (w *ownerSearch) assume(lineage string) {
	if all := slices.Concat(w.all, w.current(w.all)); len(all) > 0 {
		w.presumed = cmp.Or(findLineage(w.all, lineage), all[len(all)-1])
		w.addOthers(w.presumed.isRival)
	}
}

// addOthers records in w.Others the lineages of rivals, which are other clusters that save under the same name. The callback
// identifies these lineages.
//
// A rival may be older than this cluster. The lineages that ended before such a rival's lineage began are presumably that
// rival's earlier history, so addOthers records them too.
func (w *ownerSearch) addOthers(isRival func(*lineageSummary) bool) {
	var olderBegan time.Time
	for _, l := range slices.Backward(w.all) {
		switch {
		case isRival(l):
			w.Others = append(w.Others, OtherCluster{l.head, l.hasEnded(w.presumed)})
			if l.trusted != nil && !l.since.After(w.presumed.since) && l.since.After(olderBegan) {
				olderBegan = l.since
			}
		case l.last.Before(olderBegan) && !l.isSplitByLoss(w.presumed):
			w.Others = append(w.Others, OtherCluster{l.head, true})
		default:
			continue
		}

		if w.SharedSince.IsZero() || l.since.Before(w.SharedSince) {
			w.SharedSince = l.since
		}
	}

	if !w.IsOther(w.presumed.name) {
		w.Ownership.Lineage = w.presumed.name
	}
	if len(w.Others) == 0 && len(w.presumed.head.origin().Rivals) > 0 { // the name was shared, but the other clusters' backups are gone
		w.SharedSince = w.presumed.since
	}
}
