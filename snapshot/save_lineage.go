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

// past is what a store has of a cluster before a new backup.
type past struct {
	lineage string   // that the new backup belongs to; "" if it begins a new one
	before  *Backup  // the newest trusted one, of this cluster id or else of any; nil if there is none
	lost    bool     // the cluster continues a suspicious lineage
	damaged *Problem // newer than all readable backups; nil for none
	unread  error    // why the store did not return a backup; nil if it returned all
	whose   *ownerSearch
	origin  Origin // of the new backup
}

// carriedOn returns the past of the cluster with status s. An emergency backup
// belongs to the newest lineage of the cluster, even though the survivor may be
// behind its last backup.
func (c *Catalog) carriedOn(ctx context.Context, m *Member, s *pb.StatusResponse, emergency bool) (p past, err error) {
	everything := *c
	everything.Lineage, everything.VerifyKeys = "", nil // unsigned backups belong to a lineage, too
	p.whose = &ownerSearch{Catalog: everything, member: m, status: s}
	err = p.whose.decide(ctx)
	listed, recent, problems := p.whose.listed, p.whose.latest, p.whose.problems
	if err == nil && len(recent) == 0 && len(problems) > 0 { // is it this backup, or the whole store?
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
	if p.damaged = newerProblem(problems, newest); p.damaged != nil {
		p.lineage = ""
	}
	return p, nil
}

// fits reports whether the unreadable backup can be ignored when a save continues lineage. That is so if it was pruned,
// or if the store failed to return a backup of that lineage whose revision is at most the one in s.
func (p Problem) fits(lineage string, s *pb.StatusResponse) bool {
	pruned := errors.Is(p.Err, storage.ErrNotExist)
	passed := p.Lineage == lineage && HighestRevision([]Listing{{ID: p.ID}}) <= s.Header.Revision
	return pruned || passed && p.ofStore()
}

// ofStore reports whether the store has failed, so that nothing is known about the backup.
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

// findPast is carriedOn for the member of a save. A store that fails begins no lineage, unless it is an emergency.
func (s *save) findPast(ctx context.Context, c *Catalog) (past, error) {
	p, err := c.carriedOn(ctx, s.Member, s.Member.Status, s.Emergency)
	leavesLineage := err == nil && p.lineage == "" && p.before != nil
	if leavesLineage && s.Member.client != nil { // the backup of another save can be newer than the status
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

// isBehindLog reports whether the cluster lacks revisions that were captured in its lineage, as after its disks were reverted. A backup
// in that lineage would be restored with the changes of another history.
func (s *save) isBehindLog(ctx context.Context, c *Catalog, lineage string) bool {
	isLive := !s.Emergency && s.Member.client != nil
	if !isLive || s.NewLineage || lineage == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()
	last, _ := (&changelog.Log{Store: c.Store, Cluster: c.Cluster, Lineage: lineage}).LastRevision(ctx) // the backup matters more
	if last <= s.Member.Status.Header.Revision {
		return false
	}
	now, err := s.Member.client.Get(ctx, "\x00") // linearizable, and after the log was read
	return err == nil && now.Header.Revision < last
}

// newerProblem returns an unreadable backup that is newer than all readable ones, or
// nil. Its raft index is unknown, so that no lineage can be continued.
func newerProblem(problems []Problem, newest *Backup) *Problem {
	for _, p := range problems {
		if at, ok := idTime(p.ID); ok && (newest == nil || at.After(newest.Started)) {
			return &p
		}
	}
	return nil
}

// originOf returns the origin of a new backup. The caller sets its marks.
func (s *save) originOf(ctx context.Context, p past) Origin {
	w, o := p.whose, Origin{Since: s.started.UTC()}
	if own := lineNamed(w.all, p.lineage); own != nil {
		o = own.head.origin()
		o.Since, o.Previous, o.Rivals = own.since, own.head.Started, slices.Clone(o.Rivals)
	} else {
		w.describePredecessors(ctx, &o)
	}
	o.Host, _ = os.Hostname() // it may stay unknown
	o.ClientURLs = s.Member.clientURLs
	for _, other := range w.Others {
		if name := other.Newest.Cluster.Lineage; !other.Ended && !slices.Contains(o.Rivals, name) {
			o.Rivals = append(o.Rivals, name)
		}
	}
	return o
}
