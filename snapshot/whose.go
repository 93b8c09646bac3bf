package snapshot

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Several clusters can save under one name: clones, restored copies, and namesakes. Two that have run at the same time are rivals.
// These rules keep them apart, in this order:
//
//  1. A live cluster continues a lineage if it has its id, has not gone back behind its newest backup, and differs from that backup
//     neither in addresses nor in content (findOwn).
//  2. A lineage that was written while the cluster ran belongs to a rival, and so does the past at the rival's addresses (findOthers).
//     All remaining lineages are the cluster's own past, so a cluster that is behind them has lost data.
//  3. The first backup of a lineage records which lineages its cluster has not replaced (succeeds). Each backup records the rivals.
//  4. Without a live cluster, the newest trusted lineage is meant. If it has a rival, or has not replaced another lineage, the user
//     is asked (contenders).
//  5. A lineage stops competing when the user retires it, or after a long silence (hasEnded).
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
	// IsNewcomer means that the cluster has no lineage, and that all backups come from other addresses.
	IsNewcomer bool
	// NeedsBackup means that only a new backup shows a reader of the store that the cluster runs beside the others.
	NeedsBackup bool
}

// OtherCluster is a lineage of another cluster with the same name.
type OtherCluster struct {
	Newest *Backup
	Ended  bool // it was retired, replaced, or has long been silent
}

// IsOther reports whether a lineage belongs to another cluster.
func (o *Ownership) IsOther(lineage string) bool {
	return slices.ContainsFunc(o.Others, func(other OtherCluster) bool { return other.Newest.Cluster.Lineage == lineage })
}

// forked returns when another cluster last left a lineage, or zero. That cluster may have written the earlier backups.
func (o *Ownership) forked(lineage string) (at time.Time) {
	for _, other := range o.Others {
		if origin := other.Newest.origin(); !other.Ended && origin.Replaces == lineage && origin.Since.After(at) {
			at = origin.Since
		}
	}
	return at
}

// Whose decides which backups are those of the cluster of a member. known has the backups of all lineages, if the caller has read
// them; Whose then reads no manifest. If m is nil, the cluster is that of the catalog's lineage, or else of the newest backup
// from this host.
func (c *Catalog) Whose(ctx context.Context, m *Member, known []*Backup) (*Ownership, error) {
	w := &ownerSearch{Catalog: *c, member: m}
	if m != nil {
		w.status = m.Status
	}
	for _, b := range known {
		w.listed = append(w.listed, Listing{ID: b.ID, Lineage: b.Cluster.Lineage, backup: *b})
	}
	if err := w.decide(ctx); err != nil {
		return nil, err
	}
	return &w.Ownership, unavailable(w.problems) // damaged backups are ignored
}

// WhoseLive is [Catalog.Whose] for the cluster of [Catalog.Connect], which need not answer.
func (c *Catalog) WhoseLive(ctx context.Context, known []*Backup) (*Ownership, error) {
	if c.Connect != nil {
		if cluster, err := c.Connect(ctx); err == nil {
			defer cluster.Close()
			return c.Whose(ctx, cluster.Newest(), known)
		}
	}
	return c.Whose(ctx, nil, known)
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
		w.decideByHost(assumed)
		return nil
	}
	if w.latest, w.problems, err = w.recent(ctx, w.listed, w.status.Header.ClusterId); err != nil {
		return err
	}
	w.own = w.findOwn(ctx)
	if w.own != nil {
		w.Newest = w.own.head
	}
	w.addLogsOfOthers(ctx)
	w.findOthers(ctx)
	if len(w.Others) > 0 {
		w.listed = slices.DeleteFunc(w.listed, func(l Listing) bool { return w.IsOther(l.Lineage) })
		w.latest, w.problems, err = w.recent(ctx, w.listed, w.status.Header.ClusterId)
	}
	return cmp.Or(err, ctx.Err()) // an interrupted comparison finds no difference
}

func (w *ownerSearch) addOther(l *line, ended bool) {
	w.Others = append(w.Others, OtherCluster{l.head, ended})
	if w.SharedSince.IsZero() || l.since.Before(w.SharedSince) {
		w.SharedSince = l.since
	}
}

// setHome is called after all others were added. home may be nil.
func (w *ownerSearch) setHome(home *line) {
	if home == nil || w.IsOther(home.name) {
		return
	}
	w.Ownership.Lineage = home.name
	if len(w.Others) == 0 && len(home.head.origin().Rivals) > 0 { // their backups were removed
		w.SharedSince = home.since
	}
}
