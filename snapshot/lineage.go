package snapshot

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
)

// lineageHint explains how to select a lineage. It mentions only the command line, because the daemon always uses the
// live cluster's lineage and cannot be configured otherwise.
const lineageHint = "on the command line, select a lineage with --cluster NAME/LINEAGE"

func newLineage(clusterID uint64, random io.Reader) (string, error) {
	suffix, err := randomHex(random, 4)
	return fmt.Sprintf("%x-%s", clusterID, suffix), err
}

// chooseLineage returns the lineage to restore from, or "" to use the newest trusted backup of any lineage. It prefers the live
// cluster's lineage. Otherwise it takes the newest lineage, and fails if another cluster with the same name may still be saving
// backups. A lineage whose ordinary backups are all suspicious is skipped in favor of its predecessor.
func (c *Catalog) chooseLineage(ctx context.Context, listed []Listing, live func(context.Context) *pb.StatusResponse) (string, error) {
	if !slices.ContainsFunc(listed, func(l Listing) bool { return l.Lineage != listed[0].Lineage }) {
		return "", nil
	}

	all, omitted, err := c.summarizeLineages(ctx, listed)
	if err != nil {
		return "", err
	}
	if err := unavailableError(omitted); err != nil { // the right lineage may be one of the unreadable lineages
		return "", err
	}

	if s := liveStatus(ctx, live, all); s != nil {
		w, err := c.searchByStatus(ctx, s, listed)
		if err != nil {
			return "", err
		}
		// The cluster's status is known, but connecting to the cluster has failed. Choose as if there were no live cluster.
		// Without a connection, its etcd keys cannot be compared with the backups, and the raft term and index alone could
		// match the lineage of a clone.
		if c.Connect != nil && w.member == nil {
			return c.chooseLineage(ctx, listed, nil)
		}

		withoutOthers := slices.DeleteFunc(slices.Clone(all), func(l *lineageSummary) bool { return w.IsOther(l.name) })
		ours := c.current(withoutOthers)
		if w.own != nil && (w.own.trusted != nil || len(ours) == 0) {
			return w.own.name, nil
		}
		if w.Ownership.Lineage != "" && slices.ContainsFunc(ours, w.hasID) {
			all = ours
		}
	}

	current := c.current(all)
	if len(current) == 0 {
		return "", nil
	}

	newest := current[len(current)-1]
	if err := c.addLogs(ctx, current, newest); err != nil {
		return "", err
	}
	if several := c.candidates(ctx, current); len(several) > 1 {
		return "", fail.WithHint(c.ambiguityError(several), "specify a backup id instead of latest; "+lineageHint+
			"\nif one cluster has replaced the others, accept its newest backup: %s", acceptBackup)
	}
	return newest.name, nil
}

// liveStatus returns the status of the live cluster, or nil. It queries the cluster only if there are several lineages.
func liveStatus(ctx context.Context, live func(context.Context) *pb.StatusResponse, all []*lineageSummary) *pb.StatusResponse {
	if live == nil || len(all) < 2 {
		return nil
	}
	return live(ctx)
}

// LineagesError means that a store holds several lineages of a cluster, and the user has to choose among them.
type LineagesError struct {
	Cluster string
	Newest  []*Backup // the newest backup of each lineage, oldest first

	// InOneStore is set if the competing lineages are in the same store. [Catalog.RetireOthers] can resolve such a conflict.
	InOneStore bool
}

func (e *LineagesError) Error() string {
	var lines []string
	for _, b := range e.Newest {
		lines = append(lines, fmt.Sprintf("%s/%s (newest %s, from %s)", e.Cluster, b.Cluster.Lineage, b.ID, b.Writer()))
	}
	return fmt.Sprintf("the store holds several lineages (separate histories) of cluster %s: %s", e.Cluster, strings.Join(lines, ", "))
}

// recentBackups reads the backups with the given cluster id, starting with the newest. It stops at the first trusted, ordinary
// backup. It returns the backups that it has read, of any kind, oldest first.
func (c *Catalog) recentBackups(ctx context.Context, listed []Listing, clusterID uint64) ([]*Backup, []Problem, error) {
	own := slices.DeleteFunc(slices.Clone(listed), func(l Listing) bool {
		return !strings.HasPrefix(l.Lineage, fmt.Sprintf("%x-", clusterID))
	})
	own = slices.DeleteFunc(own, c.overtaken(own))

	var recent []*Backup
	problems, err := c.readNewest(ctx, own, func(group []*Backup) (bool, error) {
		recent = slices.Concat(group, recent)
		return lastTrusted(group) != nil, nil
	})
	return recent, problems, err
}

// continuedLineage returns the name of the lineage that a live cluster continues, or "". s is the cluster's status, and the
// slice of backups is the result of [Catalog.recentBackups].
//
// A matching cluster id is not enough: a cluster that was restored or recreated with the same names, URLs and token has the
// same id. To continue the newest trusted backup, the cluster must also have reached that backup's position in the raft log.
// Older lineages with the same id are not considered.
//
// After a cluster loses its data, its new backups are suspicious. If the cluster gets its data back, it continues the trusted
// lineage again. However, a cluster that stayed without its data also reaches the old revision eventually, and would then look
// as if its data were back. So once a suspicious backup has reached half the revision of the trusted backup, the cluster can no
// longer return to the trusted lineage. Only [Catalog.Accept] can then make its backups trusted again.
//
// Emergency backups are ignored, because they come from a single surviving member, which may have lagged behind the cluster.
func continuedLineage(recent []*Backup, s *pb.StatusResponse) string {
	trusted := lastTrusted(recent)
	suspicious := lastSuspicious(recent)

	continuesTrusted := trusted != nil && continues(trusted, s)
	if continuesTrusted && (suspicious == nil || suspicious.Revision < trusted.Revision/2) {
		return trusted.Cluster.Lineage
	}
	if suspicious != nil && continues(suspicious, s) {
		return suspicious.Cluster.Lineage
	}
	return ""
}

// continues reports whether a member's status s has reached the raft term, raft index and revision of backup b. The revision is
// not compared if the member has not yet applied its raft log up to the backup's index.
func continues(b *Backup, s *pb.StatusResponse) bool {
	reachedInLog := s.RaftTerm >= b.RaftTerm && s.RaftIndex >= b.RaftIndex
	return reachedInLog && (s.RaftAppliedIndex < b.RaftIndex || s.Header.Revision >= b.Revision)
}

// SameLife reports whether b belongs to the lineage of the live cluster with status s,
// so that their contents can be compared.
func (c *Catalog) SameLife(ctx context.Context, b *Backup, s *pb.StatusResponse) (bool, error) {
	newest, err := c.Continued(ctx, s)
	return newest != nil && newest.Cluster.Lineage == b.Cluster.Lineage, err
}

// Continued returns the newest ordinary backup in the live cluster's lineage. s is the cluster's status. The result is
// nil if the next backup will start a new lineage.
func (c *Catalog) Continued(ctx context.Context, s *pb.StatusResponse) (*Backup, error) {
	w, err := c.searchByStatus(ctx, s, nil)
	if err == nil {
		err = unavailableError(w.problems) // an unavailable store is an error, but a damaged backup is not
	}
	if err != nil {
		return nil, err
	}
	return w.Newest, nil
}
