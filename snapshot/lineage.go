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

// lineageHint is also correct for the daemon. It always uses the lineage of the live
// cluster, and its configuration cannot choose another one.
const lineageHint = "on the command line, select a lineage with --cluster NAME/LINEAGE"

func newLineage(clusterID uint64, random io.Reader) (string, error) {
	suffix, err := randomHex(random, 4)
	return fmt.Sprintf("%x-%s", clusterID, suffix), err
}

// chooseLineage returns the lineage that a restore means, or "" if the newest trusted backup of the store decides. It is that of the
// live cluster, or else the only contender. A lineage whose ordinary backups are all suspicious does not count: the one before it does.
func (c *Catalog) chooseLineage(ctx context.Context, listed []Listing, live func(context.Context) *pb.StatusResponse) (string, error) {
	if !slices.ContainsFunc(listed, func(l Listing) bool { return l.Lineage != listed[0].Lineage }) {
		return "", nil
	}
	all, omitted, err := c.lines(ctx, listed)
	if err != nil {
		return "", err
	}
	if err := unavailable(omitted); err != nil { // the lineage that is meant may be among them
		return "", err
	}
	if s := askLive(ctx, live, all); s != nil {
		w, err := c.whoseStatus(ctx, s, listed)
		if err != nil {
			return "", err
		}
		if c.Connect != nil && w.member == nil { // counters alone could choose a clone
			return c.chooseLineage(ctx, listed, nil)
		}
		ours := c.current(slices.DeleteFunc(slices.Clone(all), func(l *line) bool { return w.IsOther(l.name) }))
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
		return "", fail.WithHint(c.askWhich(several), "specify a backup id instead of latest; "+lineageHint+
			"\nif one cluster has replaced the others, accept its newest backup: etcdha snapshot accept ID")
	}
	return newest.name, nil
}

// askLive returns the status of the live cluster, or nil. It asks only if there is a choice.
func askLive(ctx context.Context, live func(context.Context) *pb.StatusResponse, all []*line) *pb.StatusResponse {
	if live == nil || len(all) < 2 {
		return nil
	}
	return live(ctx)
}

// LineagesError means that a store holds several lineages of a cluster, and that nothing chooses one.
type LineagesError struct {
	Cluster string
	Newest  []*Backup // the newest one of each lineage, oldest first

	// InOneStore means that lineages compete within a store, so that [Catalog.RetireOthers] can end the question.
	InOneStore bool
}

func (e *LineagesError) Error() string {
	var lines []string
	for _, b := range e.Newest {
		lines = append(lines, fmt.Sprintf("%s/%s (newest %s, from %s)", e.Cluster, b.Cluster.Lineage, b.ID, b.Writer()))
	}
	return fmt.Sprintf("the store holds several lineages (separate histories) of cluster %s: %s", e.Cluster, strings.Join(lines, ", "))
}

// recent reads the newest trusted ordinary backup with a cluster id and all newer backups
// with that id, of any kind. It returns them oldest first.
func (c *Catalog) recent(ctx context.Context, listed []Listing, clusterID uint64) ([]*Backup, []Problem, error) {
	own := slices.DeleteFunc(slices.Clone(listed), func(l Listing) bool { return !strings.HasPrefix(l.Lineage, fmt.Sprintf("%x-", clusterID)) })
	own = slices.DeleteFunc(own, c.overtaken(own))
	var recent []*Backup
	problems, err := c.readNewest(ctx, own, func(group []*Backup) (bool, error) {
		recent = slices.Concat(group, recent)
		return lastTrusted(group) != nil, nil
	})
	return recent, problems, err
}

// continued returns the lineage that the cluster with status s continues, or "".
// recent has the newest trusted backup with its cluster id; see [Catalog.recent].
//
// A cluster id is not unique: a cluster that was restored or created again with the
// same names, URLs and token has the same id. It is the same lineage only if its raft
// log has not gone back behind that backup. An older lineage with this id is not a
// better match.
//
// If the cluster has lost its data, the newest backups are suspicious. They count only if
// it does not continue the trusted one: when the data are back, so is their lineage. But a
// new cluster grows, and some day has more revisions than the old one. So after the last
// suspicious backup had half of them, nothing but [Catalog.Accept] makes it trusted.
//
// Emergency backups do not count: the survivor may have been behind.
func continued(recent []*Backup, s *pb.StatusResponse) string {
	trusted, suspicious := lastTrusted(recent), lastSuspicious(recent)
	if trusted != nil && continues(trusted, s) && (suspicious == nil || suspicious.Revision < trusted.Revision/2) {
		return trusted.Cluster.Lineage
	}
	if suspicious != nil && continues(suspicious, s) {
		return suspicious.Cluster.Lineage
	}
	return ""
}

// continues reports whether neither raft log nor revision have gone back behind a backup. A
// member that has not applied all entries of the log has an older revision.
func continues(b *Backup, s *pb.StatusResponse) bool {
	return s.RaftTerm >= b.RaftTerm && s.RaftIndex >= b.RaftIndex && (s.RaftAppliedIndex < b.RaftIndex || s.Header.Revision >= b.Revision)
}

// SameLife reports whether b belongs to the lineage of the live cluster with status s,
// so that their contents can be compared.
func (c *Catalog) SameLife(ctx context.Context, b *Backup, s *pb.StatusResponse) (bool, error) {
	newest, err := c.Continued(ctx, s)
	return newest != nil && newest.Cluster.Lineage == b.Cluster.Lineage, err
}

// Continued returns the newest ordinary backup of the lineage of the live cluster with status s. It returns nil if the next
// backup will begin a new lineage.
func (c *Catalog) Continued(ctx context.Context, s *pb.StatusResponse) (*Backup, error) {
	w, err := c.whoseStatus(ctx, s, nil)
	if err == nil {
		err = unavailable(w.problems) // damaged backups are ignored
	}
	if err != nil {
		return nil, err
	}
	return w.Newest, nil
}
