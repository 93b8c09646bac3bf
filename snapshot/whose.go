package snapshot

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Several clusters can save under one name: clones, restored copies, and namesakes. Two that have run at the same time are rivals.
// Three rules keep them apart:
//
//  1. History decides, never an address or a host name. A cluster continues a lineage if its id, raft log and content continue the
//     newest backup (findOwn). A clone is therefore found only once its content differs.
//  2. Two lineages compete only while both are being written. Then neither prunes the other, and a restore without a live cluster
//     asks (contenders). A lineage that has fallen silent is the past (hasEnded). If it is the original, a restore
//     asks for 30 days (isAwaited).
//  3. Doubt does not stop a prune. Without a live cluster, it is refused only while two clusters write in turn (choosePruned).
//     It keeps the last backup before the doubt (beforeMoves).
//
// No rule refuses a backup: a cluster that continues no lineage begins a new one.

// Ownership says which backups under a name are those of a cluster. The lineages that it does not name are the cluster's past.
type Ownership struct {
	Newest *Backup        // the newest ordinary backup that the cluster continues; nil if its next backup begins a lineage
	Others []OtherCluster // never counted, compared with, or pruned by the rules of this cluster

	// Lineage is that of Newest, or else the presumed last lineage of the cluster. It may be "".
	Lineage string
	// SharedSince is a time before which no other cluster used the name. It is zero if none ever did.
	SharedSince time.Time
	// IsNewcomer means that the cluster has no lineage, and that no lineage has its id or its data.
	IsNewcomer bool
	// NeedsBackup means that only a new backup shows a reader of the store that the cluster runs beside the others.
	NeedsBackup bool
}

// OtherCluster is a lineage of another cluster with the same name.
type OtherCluster struct {
	Newest *Backup
	Ended  bool // it was retired, replaced, or has fallen silent
}

// IsOther reports whether a lineage belongs to another cluster.
func (o *Ownership) IsOther(lineage string) bool {
	return slices.ContainsFunc(o.Others, func(other OtherCluster) bool { return other.Newest.Cluster.Lineage == lineage })
}

// Whose decides which backups are those of the cluster of a member. known has the backups of all lineages, if the caller has read
// them; Whose then reads no manifest. If m is nil, the cluster is that of the catalog's lineage, or else of the newest one.
func (c *Catalog) Whose(ctx context.Context, m *Member, known []*Backup) (*Ownership, error) {
	return ownershipOf(c.whose(ctx, m, known))
}

// WhoseLive is [Catalog.Whose] for the cluster of [Catalog.Connect], which need not answer.
func (c *Catalog) WhoseLive(ctx context.Context, known []*Backup) (*Ownership, error) {
	return ownershipOf(c.whoseLive(ctx, known))
}

func ownershipOf(w *ownerSearch, err error) (*Ownership, error) {
	if err != nil {
		return nil, err
	}
	return &w.Ownership, unavailable(w.problems) // damaged backups are ignored
}

func (c *Catalog) whose(ctx context.Context, m *Member, known []*Backup) (*ownerSearch, error) {
	w := &ownerSearch{Catalog: *c, member: m}
	if m != nil {
		w.status = m.Status
	}
	for _, b := range known {
		w.listed = append(w.listed, Listing{ID: b.ID, Lineage: b.Cluster.Lineage, backup: *b})
	}
	return w, w.decide(ctx)
}

func (c *Catalog) whoseLive(ctx context.Context, known []*Backup) (*ownerSearch, error) {
	if c.Connect != nil {
		if cluster, err := c.Connect(ctx); err == nil {
			defer cluster.Close()
			return c.whose(ctx, cluster.Newest(), known)
		}
	}
	return c.whose(ctx, nil, known)
}

// ownerSearch is the state of one call of [Catalog.Whose].
type ownerSearch struct {
	Catalog
	status *pb.StatusResponse // nil without a live cluster
	member *Member            // nil if only the counters of the status can be compared
	listed []Listing          // nil: not listed yet; after the decision, without the backups of others

	Ownership
	all      []*line   // oldest first
	own      *line     // nil with Newest
	home     *line     // own, or else the presumed last lineage of the cluster; it may be nil
	latest   []*Backup // see [Catalog.recent]
	problems []Problem // of those
	compared map[string]likeness
}

// whoseStatus decides for a caller that has only the status of its cluster. listed may be nil.
func (c *Catalog) whoseStatus(ctx context.Context, s *pb.StatusResponse, listed []Listing) (*ownerSearch, error) {
	w := &ownerSearch{Catalog: *c, status: s, listed: slices.Clone(listed)}
	if c.Connect != nil {
		if cluster, err := c.Connect(ctx); err == nil { // a slow member is not a failure of the store
			defer cluster.Close()
			w.member = cluster.Newest()
		}
	}
	return w, w.decide(ctx)
}

func (w *ownerSearch) decide(ctx context.Context) (err error) {
	assumed := w.Catalog.Lineage
	w.Catalog.Lineage, w.compared = "", make(map[string]likeness)
	if w.listed == nil {
		if w.listed, err = w.Index(ctx); err != nil {
			return err
		}
	}
	if w.all, _, err = w.lines(ctx, w.listed); err != nil || len(w.listed) == 0 {
		return err
	}
	if w.status == nil {
		w.assume(assumed)
		return nil
	}
	if w.latest, w.problems, err = w.recent(ctx, w.listed, w.status.Header.ClusterId); err != nil {
		return err
	}
	w.own = w.findOwn(ctx)
	if w.own != nil {
		w.Newest = w.own.head
	}
	w.findOthers(ctx)
	if len(w.Others) > 0 {
		w.listed = slices.DeleteFunc(w.listed, func(l Listing) bool { return w.IsOther(l.Lineage) })
		w.latest, w.problems, err = w.recent(ctx, w.listed, w.status.Header.ClusterId)
	}
	return cmp.Or(err, ctx.Err()) // an interrupted comparison finds no difference
}

// assume decides without a live cluster, for a lineage or else the newest one. It leaves Newest nil, since that is a guess.
func (w *ownerSearch) assume(lineage string) {
	if all := slices.Concat(w.all, w.current(w.all)); len(all) > 0 {
		w.home = cmp.Or(lineNamed(w.all, lineage), all[len(all)-1])
		w.addOthers(w.home.isRival)
	}
}

// addOthers adds the rivals of the cluster. If a rival is older than the cluster, the lineages before it are the past of that rival.
func (w *ownerSearch) addOthers(isRival func(*line) bool) {
	var elderBegan time.Time
	for _, l := range slices.Backward(w.all) {
		switch {
		case isRival(l):
			w.Others = append(w.Others, OtherCluster{l.head, l.hasEnded(w.home)})
			if l.trusted != nil && !l.since.After(w.home.since) && l.since.After(elderBegan) {
				elderBegan = l.since
			}
		case l.last.Before(elderBegan) && !l.splitByLoss(w.home):
			w.Others = append(w.Others, OtherCluster{l.head, true})
		default:
			continue
		}
		if w.SharedSince.IsZero() || l.since.Before(w.SharedSince) {
			w.SharedSince = l.since
		}
	}
	if !w.IsOther(w.home.name) {
		w.Ownership.Lineage = w.home.name
	}
	if len(w.Others) == 0 && len(w.home.head.origin().Rivals) > 0 { // their backups were removed
		w.SharedSince = w.home.since
	}
}
