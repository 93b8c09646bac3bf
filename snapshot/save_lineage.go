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
type ancestry struct {
	lineage string // the lineage of the new backup; "" if it starts a new lineage

	// lastTrusted is the newest backup that is not suspected of data loss, or nil. Backups with the same cluster id as the
	// new backup are preferred.
	lastTrusted *Backup

	// hasLostData is true if the cluster continues a lineage (an unbroken history) whose backups seem to have lost data.
	hasLostData bool

	damaged *Problem // an unreadable backup that is newer than all readable backups, or nil
	readErr error    // the error if the store failed to return a manifest
	search  *ownerSearch
	origin  Origin // the Origin for the new backup's manifest
}

// readAncestry determines which lineage (unbroken history) of stored backups a new backup of member m belongs to. s is the
// member's status. If the new backup is an emergency backup, it joins the cluster's newest lineage, even if m is behind the
// last backup of that lineage.
func (c *Catalog) readAncestry(ctx context.Context, m *Member, s *pb.StatusResponse, emergency bool) (p ancestry, err error) {
	everything := *c
	everything.Lineage = ""
	// Do not check signatures here, because unsigned backups also count when the lineage is determined.
	everything.VerifyKeys = nil

	p.search = &ownerSearch{Catalog: everything, member: m, status: s}
	err = p.search.decide(ctx)
	listed := p.search.listed
	recent := p.search.latest
	problems := p.search.problems
	// If no recent backup was readable, try to read all backups. This shows whether the whole store is failing.
	if err == nil && len(recent) == 0 && len(problems) > 0 {
		_, _, err = everything.readOrFail(ctx, listed)
	}
	if err != nil {
		return p, err
	}

	var newest *Backup
	if len(recent) > 0 {
		newest = recent[len(recent)-1]
	}
	if emergency && newest != nil {
		return ancestry{lineage: newest.Cluster.Lineage, search: p.search}, nil
	}

	p.lastTrusted, p.readErr = everything.findTrusted(ctx, listed, recent)
	p.readErr = cmp.Or(storeFailure(problems), p.readErr)
	if own := p.search.own; own != nil {
		p.lineage = own.name
	}
	p.hasLostData = p.lastTrusted != nil && p.lineage != "" && p.lineage != p.lastTrusted.Cluster.Lineage

	problems = slices.DeleteFunc(problems, func(unread Problem) bool { return unread.isIgnorable(p.lineage, s) })
	p.damaged = newerProblem(problems, newest)
	if p.damaged != nil {
		p.lineage = ""
	}
	return p, nil
}

// isIgnorable reports whether a new backup may join the given lineage although an earlier backup, described by p, is
// unreadable. s is the status of the live cluster. The result is true in two cases:
//   - The earlier backup was pruned in the meantime.
//   - A failure of the store made the earlier backup unreadable, but that backup is in the given lineage, and the cluster
//     has reached that backup's revision.
func (p Problem) isIgnorable(lineage string, s *pb.StatusResponse) bool {
	pruned := errors.Is(p.Err, storage.ErrNotExist)
	isReached := p.Lineage == lineage && HighestRevision([]Listing{{ID: p.ID}}) <= s.Header.Revision
	return pruned || isReached && p.isStoreFailure()
}

// isStoreFailure reports whether the problem was caused by the store, so that the state of the backup is unknown.
func (p Problem) isStoreFailure() bool {
	return !errors.Is(p.Err, fail.ErrVerification) && !errors.Is(p.Err, ErrNewerFormat) && !errors.Is(p.Err, storage.ErrNotExist)
}

// storeFailure returns the first problem that is a failure of the store, or nil.
func storeFailure(problems []Problem) error {
	if i := slices.IndexFunc(problems, Problem.isStoreFailure); i >= 0 {
		return fmt.Errorf("cannot read backup %s, which is needed to tell which lineage (history) of backups the cluster belongs to: %w",
			problems[i].ID, problems[i].Err)
	}
	return nil
}

// findAncestry calls readAncestry for the member that is being backed up. If the backup starts a new lineage (cluster
// history), findAncestry logs why.
//
// If no existing lineage matches and the store failed to return a manifest, findAncestry returns the store's error instead
// of starting a new lineage. For an emergency backup, it ignores that error.
func (s *save) findAncestry(ctx context.Context, c *Catalog) (ancestry, error) {
	p, err := c.readAncestry(ctx, s.Member, s.Member.Status, s.Emergency)
	leavesLineage := err == nil && p.lineage == "" && p.lastTrusted != nil
	// The cluster seems to continue none of the stored backups. The cause may be an outdated member status: a concurrent
	// save may have stored a backup after the status was read. So check again with a fresh status.
	if leavesLineage && s.Member.client != nil {
		if status, statusErr := s.Member.status(ctx); statusErr == nil {
			p, err = c.readAncestry(ctx, s.Member, status, s.Emergency)
		}
	}

	switch {
	case err != nil || p.lineage != "":
	case p.readErr != nil && !s.Emergency:
		err = p.readErr
	case p.damaged != nil:
		s.Log.Warn("starting a new lineage (cluster history): the newest backup cannot be read, "+
			"so etcdha cannot tell whether the cluster continues the history in that backup",
			"id", p.damaged.ID, "lineage", p.damaged.Lineage, "error", p.damaged.Err)
	case p.lastTrusted != nil:
		s.Log.Warn("starting a new lineage (cluster history): the cluster does not continue the stored backups that have its name. "+
			"Those backups were taken before a restore, or from another cluster. If several clusters share the name, give each cluster its own name",
			"cluster", c.Cluster, "store", c.Store.String(), "newest", p.lastTrusted.ID, "member", p.lastTrusted.Member.Name)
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

	// The member's status may have been read before the newest changes were logged. Confirm with a linearizable read that
	// the cluster really is behind the change log.
	resp, err := s.Member.client.Get(ctx, "\x00")
	return err == nil && resp.Header.Revision < last
}

// newerProblem returns an unreadable backup that is newer than all readable backups, or nil. If there is one, the next
// backup must start a new lineage (cluster history). The raft index of the unreadable backup is unknown, so etcdha cannot
// tell whether the cluster still has the history that this backup belongs to.
func newerProblem(problems []Problem, newest *Backup) *Problem {
	for _, p := range problems {
		if at, ok := idTime(p.ID); ok && (newest == nil || at.After(newest.Started)) {
			return &p
		}
	}
	return nil
}

// originOf returns the Origin of a new backup. The caller sets the Marks field.
func (s *save) originOf(ctx context.Context, p ancestry) Origin {
	w := p.search
	o := Origin{Since: s.started.UTC()}
	if own := findLineage(w.all, p.lineage); own != nil {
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
