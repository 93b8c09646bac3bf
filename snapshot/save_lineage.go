package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

// ancestry describes how a new backup relates to the earlier backups in one store.
type past struct {
	lineage string   // the lineage of the new backup; "" if it starts a new lineage
	before  *Backup  // the newest trusted backup, preferably with the same cluster id; may be nil
	lost    bool     // the cluster continues a suspicious lineage
	damaged *Problem // an unreadable backup that is newer than all readable backups, or nil
	unread  error    // the error if the store failed to return a manifest
	whose   *ownerSearch
	origin  Origin // the Origin for the new backup's manifest
}

// readAncestry determines which stored backups the cluster with status s continues. An emergency backup joins the
// cluster's newest lineage, even if the surviving member is behind the last backup.
func (c *Catalog) carriedOn(ctx context.Context, m *Member, s *pb.StatusResponse, emergency bool) (p past, err error) {
	everything := *c
	everything.Lineage = ""
	everything.VerifyKeys = nil // unsigned backups belong to a lineage, too

	p.whose = &ownerSearch{Catalog: everything, member: m, status: s}
	err = p.whose.decide(ctx)
	listed := p.whose.listed
	recent := p.whose.latest
	problems := p.whose.problems
	if err == nil && len(recent) == 0 && len(problems) > 0 { // find out whether the whole store is failing
		_, _, err = everything.readAll(ctx, listed)
	}
	if err != nil {
		return p, err
	}

	var newest *Backup
	if len(recent) > 0 {
		newest = recent[len(recent)-1]
	}
	if emergency && newest != nil {
		return past{lineage: newest.Cluster.Lineage, whose: p.whose}, nil
	}

	p.before, p.unread = everything.findTrusted(ctx, listed, recent)
	p.unread = cmp.Or(storeFailure(problems), p.unread)
	if own := p.whose.own; own != nil {
		p.lineage = own.name
	}
	p.lost = p.before != nil && p.lineage != "" && p.lineage != p.before.Cluster.Lineage

	problems = slices.DeleteFunc(problems, func(unread Problem) bool { return unread.fits(p.lineage, s) })
	p.damaged = newerProblem(problems, newest)
	if p.damaged != nil {
		p.lineage = ""
	}
	return p, nil
}

// isIgnorable reports whether a save can continue lineage despite this unreadable backup. A pruned backup is always
// ignorable. After a store failure, a backup is ignorable if it is in that lineage and the cluster has reached its
// revision.
func (p Problem) fits(lineage string, s *pb.StatusResponse) bool {
	pruned := errors.Is(p.Err, storage.ErrNotExist)
	passed := p.Lineage == lineage && HighestRevision([]Listing{{ID: p.ID}}) <= s.Header.Revision
	return pruned || passed && p.ofStore()
}

// isStoreFailure reports whether the problem was caused by the store, so that the state of the backup is unknown.
func (p Problem) ofStore() bool {
	return !errors.Is(p.Err, fail.ErrVerification) && !errors.Is(p.Err, ErrNewerFormat) && !errors.Is(p.Err, storage.ErrNotExist)
}

// storeFailure returns the first problem that is a failure of the store, or nil.
func storeFailure(problems []Problem) error {
	if i := slices.IndexFunc(problems, Problem.ofStore); i >= 0 {
		return fmt.Errorf("cannot read backup %s, which is needed to tell which lineage (history) of backups the cluster belongs to: %w",
			problems[i].ID, problems[i].Err)
	}
	return nil
}

// findAncestry calls readAncestry for the save's member, and logs why a new lineage starts. If a store failure would
// start a new lineage, it returns an error instead, except for an emergency backup.
func (s *save) findPast(ctx context.Context, c *Catalog) (past, error) {
	p, err := c.carriedOn(ctx, s.Member, s.Member.Status, s.Emergency)
	leavesLineage := err == nil && p.lineage == "" && p.before != nil
	// Retry with a fresh status, because a concurrent save may have stored a backup since the status was read.
	if leavesLineage && s.Member.client != nil {
		if status, statusErr := s.Member.status(ctx); statusErr == nil {
			p, err = c.carriedOn(ctx, s.Member, status, s.Emergency)
		}
	}

	switch {
	case err != nil || p.lineage != "":
	case p.unread != nil && !s.Emergency:
		err = p.unread
	case p.damaged != nil:
		s.Log.Warn("starting a new lineage (cluster history): the newest backup cannot be read, "+
			"so etcdha cannot tell whether the cluster continues the history in that backup",
			"id", p.damaged.ID, "lineage", p.damaged.Lineage, "error", p.damaged.Err)
	case p.before != nil:
		s.Log.Warn("starting a new lineage (cluster history): the cluster does not continue the stored backups that have its name. "+
			"Those backups were taken before a restore, or from another cluster. "+
			"If several clusters share the name, give each cluster its own name",
			"cluster", c.Cluster, "store", c.Store.String(), "newest", p.before.ID, "member", p.before.Member.Name)
	}
	return p, err
}

// isBehindLog reports whether the cluster lacks revisions that are in the lineage's change log, as after a disk
// rollback. The new backup must not join such a lineage, because a restore would replay changes from a different
// history.
func (s *save) isBehindLog(ctx context.Context, c *Catalog, lineage string) bool {
	isLive := !s.Emergency && s.Member.client != nil
	if !isLive || s.NewLineage || lineage == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()

	// Ignore the error, because an unreadable change log must not prevent a backup.
	last, _ := (&changelog.Log{Store: c.Store, Cluster: c.Cluster, Lineage: lineage}).LastRevision(ctx)
	if last <= s.Member.Status.Header.Revision {
		return false
	}

	// The status may be older than the change log, so confirm with a linearizable read.
	now, err := s.Member.client.Get(ctx, "\x00")
	return err == nil && now.Header.Revision < last
}

// newerProblem returns an unreadable backup that is newer than all readable backups, or nil. Such a backup forces a new
// lineage, because its raft index is unknown.
func newerProblem(problems []Problem, newest *Backup) *Problem {
	for _, p := range problems {
		if at, ok := idTime(p.ID); ok && (newest == nil || at.After(newest.Started)) {
			return &p
		}
	}
	return nil
}

// originOf returns the Origin of a new backup. The caller sets the Marks field.
func (s *save) originOf(ctx context.Context, p past) Origin {
	w := p.whose
	o := Origin{Since: s.started.UTC()}
	if own := lineNamed(w.all, p.lineage); own != nil {
		o = own.head.origin()
		o.Since = own.since
		o.Previous = own.head.Started
		o.Rivals = slices.Clone(o.Rivals)
	} else {
		w.describePredecessors(ctx, &o)
	}

	o.Host, _ = os.Hostname() // the host name is optional
	o.ClientURLs = s.Member.clientURLs

	for _, other := range w.Others {
		if name := other.Newest.Cluster.Lineage; !other.Ended && !slices.Contains(o.Rivals, name) {
			o.Rivals = append(o.Rivals, name)
		}
	}
	return o
}
