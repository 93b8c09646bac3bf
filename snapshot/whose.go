package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
)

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

// Whose decides which backups are those of the cluster of a member. known has the backups of all lineages, if the caller has read
// them; Whose then makes no request to the store. If m is nil, the cluster is that of the catalog's lineage, or else of the newest
// backup from this host.
func (c *Catalog) Whose(ctx context.Context, m *Member, known []*Backup) (*Ownership, error) {
	w := &whose{Catalog: *c, member: m}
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

// whose is one decision of [Catalog.Whose].
type whose struct {
	Catalog
	status *pb.StatusResponse // nil without a live cluster
	member *Member            // nil if only the counters of the status can be compared
	listed []Listing          // nil: not listed yet; after the decision, without the backups of others

	Ownership
	all      []*line
	own      *line     // nil with Newest
	latest   []*Backup // see [Catalog.recent]
	problems []Problem // of those
	compared map[string]likeness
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

// whoseStatus decides for a caller that has only the status of its cluster. listed may be nil.
func (c *Catalog) whoseStatus(ctx context.Context, s *pb.StatusResponse, listed []Listing) (*whose, error) {
	w := &whose{Catalog: *c, status: s, listed: slices.Clone(listed)}
	if c.Connect != nil {
		if cluster, err := c.Connect(ctx); err == nil { // a slow member is not a failure of the store
			defer cluster.Close()
			w.member = cluster.Newest()
		}
	}
	return w, w.decide(ctx)
}

func (w *whose) decide(ctx context.Context) (err error) {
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
	if w.own = w.findOwn(ctx); w.own != nil {
		w.Newest = w.own.head
	}
	if w.findOthers(ctx); len(w.Others) > 0 {
		w.listed = slices.DeleteFunc(w.listed, func(l Listing) bool { return w.IsOther(l.Lineage) })
		w.latest, w.problems, err = w.recent(ctx, w.listed, w.status.Header.ClusterId)
	}
	return cmp.Or(err, ctx.Err()) // an interrupted comparison finds no difference
}

// decideByHost takes the newest lineage if this host has written none. It leaves Newest nil, since that is a guess.
func (w *whose) decideByHost(assumed string) {
	if len(w.all) == 0 {
		return
	}
	host, _ := os.Hostname()
	local := withoutUnlessAll(w.all, func(l *line) bool { return l.trusted == nil })
	local = withoutUnlessAll(local, (*line).isRetired)
	local = withoutUnlessAll(local, func(l *line) bool { return l.head.origin().Host != host })
	own := cmp.Or(lineNamed(w.all, assumed), local[len(local)-1])
	for _, l := range slices.Backward(w.all) {
		if l.isRival(own) && !own.mayHaveLost(l) {
			w.addOther(l, l.hasEnded(own))
		}
	}
	w.setHome(own)
}

func (w *whose) addOther(l *line, ended bool) {
	w.Others = append(w.Others, OtherCluster{l.head, ended})
	if w.SharedSince.IsZero() || l.since.Before(w.SharedSince) {
		w.SharedSince = l.since
	}
}

// setHome is called after all others were added. home may be nil.
func (w *whose) setHome(home *line) {
	if home == nil || w.IsOther(home.name) {
		return
	}
	w.Ownership.Lineage = home.name
	if len(w.Others) == 0 && len(home.head.origin().Rivals) > 0 { // their backups were removed
		w.SharedSince = home.since
	}
}

func (w *whose) place() place {
	p := place{cluster: fmt.Sprintf("%x", w.status.Header.ClusterId)}
	if w.member != nil {
		p.members = w.member.clientURLs
	}
	return p
}

func (w *whose) isApart(l *line) bool { return w.place().isApart(l.head.place()) }

func (w *whose) hasID(l *line) bool { return strings.HasPrefix(l.name, w.place().cluster+"-") }

func (w *whose) compare(ctx context.Context, b *Backup) likeness {
	if _, ok := w.compared[b.prefix]; !ok {
		w.compared[b.prefix] = w.member.compareMarks(ctx, b)
	}
	return w.compared[b.prefix]
}

// differs reports whether addresses or content show that the cluster has not written a backup.
func (w *whose) differs(ctx context.Context, b *Backup) bool {
	return w.place().isCopyOf(b.place()) || w.compare(ctx, b).foreign > 0
}

func (w *whose) fits(ctx context.Context, l *line) bool {
	return w.hasID(l) && continues(l.head, w.status) && !w.differs(ctx, l.head)
}

// hasLogOf reports whether the raft log can have led from a backup to the cluster: each revision takes an entry. A restore begins a
// new log.
func (w *whose) hasLogOf(b *Backup) bool {
	isLater := b.Cluster.ID == w.place().cluster && continues(b, w.status)
	return isLater && int64(w.status.RaftIndex-b.RaftIndex) >= w.status.Header.Revision-b.Period().Last
}

// ranSince reports whether the cluster has run without a break since a backup. Each start takes an election, and so a new term.
func (w *whose) ranSince(ctx context.Context, b *Backup) bool {
	isSameTerm := b.RaftTerm == w.status.RaftTerm && w.hasLogOf(b)
	return isSameTerm && w.compare(ctx, b).shared > 0 && !w.differs(ctx, b)
}

// findOwn returns the lineage that the cluster continues, or nil. An older one counts only if the newer ones are not of its past:
// otherwise the cluster has gone back.
func (w *whose) findOwn(ctx context.Context) *line {
	newest := lineNamed(w.all, continued(w.latest, w.status))
	if newest != nil && !w.differs(ctx, newest.head) {
		for _, l := range w.all {
			if l.isRival(newest) && w.ranSince(ctx, l.head) && !w.ranSince(ctx, newest.head) {
				return l
			}
		}
		return newest
	}
	for i, l := range slices.Backward(w.all) {
		replaces := func(newer *line) bool {
			isLossUndone := newer.trusted == nil && w.compare(ctx, l.head).shared > 0
			return w.hasID(newer) && !isLossUndone && !w.runsBeside(ctx, l, newer)
		}
		if w.fits(ctx, l) && !slices.ContainsFunc(w.all[i+1:], replaces) {
			return l
		}
	}
	return nil
}

// runsBeside reports whether another cluster has written a lineage, given that the live one continues own.
func (w *whose) runsBeside(ctx context.Context, own, other *line) bool {
	switch {
	case own == other, own.mayHaveLost(other), own.isEmptied(other), other.isEmptied(own):
		return false
	case own.isRival(other):
		return true
	case !other.wroteDuring(own):
		return false
	case w.isApart(other):
		return true
	}
	return other.last.After(own.last) && (own.isUnrelated(other) || w.ranSince(ctx, own.head))
}

// maxIntruders is how many backups of a clone are searched for the last one of the original.
const maxIntruders = 4

// isTakenOver reports whether a clone at the same addresses has continued a lineage while its original kept running.
func (w *whose) isTakenOver(ctx context.Context, l *line) bool {
	if !w.hasID(l) || len(l.head.origin().Marks) == 0 || l.head.RaftTerm <= w.status.RaftTerm {
		return false
	}
	own := slices.DeleteFunc(slices.Clone(w.listed), func(b Listing) bool { return b.Lineage != l.name })
	backups, _, _ := w.readManifests(ctx, own[max(0, len(own)-maxIntruders-1):]) // what cannot be read proves nothing
	return slices.ContainsFunc(backups, func(b *Backup) bool { return w.ranSince(ctx, b) })
}

// findOthers sets the rest of the ownership. A cluster without a lineage has the rivals of the last one at its place.
func (w *whose) findOthers(ctx context.Context) {
	home := w.own
	for _, l := range slices.Backward(w.all) {
		if home == nil && !w.isApart(l) {
			home = l
		}
	}
	w.IsNewcomer = home == nil && len(w.all) > 0
	var rivals []*line
	for _, l := range slices.Backward(w.all) {
		isTheirPast := w.isApart(l) && slices.ContainsFunc(rivals, func(r *line) bool { return !r.isApart(l) })
		switch {
		case l == w.own:
		case isTheirPast, l.isRetired() && w.isApart(l), w.IsNewcomer && w.isNoAncestor(ctx, l):
			w.addOther(l, true)
		case home != nil && w.isRivalOf(ctx, home, l):
			rivals = append(rivals, l)
			w.addOther(l, l.hasEnded(home))
			isShown := slices.Contains(home.head.origin().Rivals, l.name) && !home.isRetired()
			w.NeedsBackup = w.NeedsBackup || !isShown && !l.hasEnded(home)
		}
	}
	w.setHome(home)
}

// isNoAncestor reports whether a cluster at new addresses is known not to replace a lineage: the lineage is retired, the cluster
// is its clone, or was restored from its rival.
func (w *whose) isNoAncestor(ctx context.Context, l *line) bool {
	isClone := w.place().isCopyOf(l.head.place()) && w.hasLogOf(l.head)
	hasDataOf := func(of *line) bool {
		like := w.compare(ctx, of.head)
		return w.status.Header.Revision >= of.head.Revision && like.shared > 0 && like.foreign == 0
	}
	isOfRival := slices.ContainsFunc(w.all, func(r *line) bool { return r.isRival(l) && hasDataOf(r) && !hasDataOf(l) })
	return l.isRetired() || isClone || isOfRival
}

func (w *whose) isRivalOf(ctx context.Context, home, l *line) bool {
	switch {
	case w.own != nil:
		return w.runsBeside(ctx, w.own, l)
	case l == home:
		return w.isTakenOver(ctx, l)
	}
	return w.isApart(l) && l.isRival(home)
}

// succeeds reports whether the cluster has replaced that of a lineage: it was restored from it, or created in its place.
func (w *whose) succeeds(ctx context.Context, l *line) bool {
	switch like := w.compare(ctx, l.head); {
	case l == w.own, w.status.Header.Revision-l.head.Revision >= raised:
		return true
	case w.hasLogOf(l.head), w.place().isCopyOf(l.head.place()): // a copy of its disk
		return !w.differs(ctx, l.head)
	case w.isInPlaceOf(l):
		return true
	case len(l.head.origin().Marks) == 0:
		return w.member != nil && w.member.Name != "default" && hasMember(l.head, w.member.Name)
	default:
		return like.shared > like.foreign
	}
}

// isInPlaceOf reports whether the cluster has an address of a lineage. Each host has its own loopback addresses.
func (w *whose) isInPlaceOf(l *line) bool {
	host, _ := os.Hostname()
	isElsewhere := slices.ContainsFunc(l.head.place().urls(), isLoopback) && l.head.origin().Host != host
	return !w.isApart(l) && !isElsewhere
}

func hasMember(b *Backup, name string) bool {
	return b.Member.Name == name || slices.ContainsFunc(b.Members, func(m StoredMember) bool { return m.Name == name })
}

// CheckName returns a [fail.ErrUsage] if the name of the catalog is taken: it has backups, and the cluster of m has neither written
// them nor replaced their cluster.
func (c *Catalog) CheckName(ctx context.Context, m *Member) error {
	w := &whose{Catalog: *c, member: m, status: m.Status}
	if err := w.decide(ctx); err != nil {
		return err
	}
	if len(w.all) == 0 || slices.ContainsFunc(w.all, func(l *line) bool { return w.succeeds(ctx, l) }) {
		return nil
	}
	b := w.all[len(w.all)-1].head
	return fail.Usagef("the name %s is taken in %s: backup %s is of another cluster (%s)", c.Cluster, c.Store, b.ID, b.Writer())
}
