package snapshot

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
)

// Words that stand for an id.
const (
	Latest          = "latest"
	LatestRehearsed = "latest-rehearsed"
)

// Resolve finds the backup that ref names: an id, a unique prefix of one,
// "latest", "latest-rehearsed", or "@TIME", the newest that began at or before TIME
// (RFC 3339, or the form in ids; to the second). An unknown or ambiguous ref is [fail.ErrUsage].
//
// The last three never mean a suspicious backup, and refer to one lineage. If the catalog has several and none is
// chosen, Resolve calls live for the status of the live cluster. live may be nil,
// and may return nil if the cluster does not answer.
//
// It lists the store once and reads only the manifests that decide.
func (c *Catalog) Resolve(ctx context.Context, ref string, live func(context.Context) *pb.StatusResponse) (*Backup, error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return nil, err
	}
	var found *Backup
	if ref == Latest || ref == LatestRehearsed || strings.HasPrefix(ref, "@") {
		found, err = c.newest(ctx, listed, ref, live)
	} else {
		found, err = c.byPrefix(ctx, listed, ref)
	}
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, fail.WithHint(fail.Usagef("no backup %q of cluster %s in %s", ref, c.Cluster, c.Store),
			"see what is there, and whether the name of the cluster is right: etcdha snapshot list")
	}
	return found, nil
}

// byPrefix returns the backup whose id is ref or begins with it, or nil.
func (c *Catalog) byPrefix(ctx context.Context, listed []Listing, ref string) (*Backup, error) {
	matches := slices.DeleteFunc(slices.Clone(listed), func(l Listing) bool { return l.ID != ref })
	exact := len(matches) > 0
	if !exact {
		matches = slices.DeleteFunc(listed, func(l Listing) bool { return !strings.HasPrefix(l.ID, ref) })
	}
	if len(matches) > 1 && !exact {
		var ids []string
		for _, l := range matches {
			ids = append(ids, l.ID)
		}
		return nil, fail.WithHint(fail.Usagef("%q is ambiguous: it matches %d backups: %s", ref, len(ids), strings.Join(ids, ", ")), "give more of the id")
	}
	backups, problems, err := c.readManifests(ctx, matches)
	switch {
	case err != nil:
		return nil, err
	case len(backups) > 0:
		return backups[0], nil
	case len(problems) > 0:
		return nil, fmt.Errorf("backup %s: %w", problems[0].ID, problems[0].Err)
	}
	return nil, nil
}

// newest returns the backup that "latest", "latest-rehearsed" or "@TIME" names, or
// nil. A newer backup that cannot be read is an error: an older one must not be
// taken for the latest without a word.
func (c *Catalog) newest(ctx context.Context, listed []Listing, ref string, live func(context.Context) *pb.StatusResponse) (*Backup, error) {
	until := time.Time{}
	if at, ok := strings.CutPrefix(ref, "@"); ok {
		var err error
		if until, err = parseTime(at); err != nil {
			return nil, err
		}
	}
	lineage, err := c.chooseLineage(ctx, listed, live)
	if err != nil {
		return nil, err
	}
	if !until.IsZero() { // by the time in the id, which has no fractions of a second, like the times that people copy
		listed = slices.DeleteFunc(listed, func(l Listing) bool { return l.began().After(until) })
	}
	var found *Backup
	var suspicious []*Backup
	problems, err := c.readNewest(ctx, listed, func(group []*Backup) (bool, error) {
		candidates := slices.DeleteFunc(slices.Clone(group), func(b *Backup) bool {
			return !b.counts() || lineage != "" && b.Cluster.Lineage != lineage
		})
		var err error
		found, err = c.lastOf(ctx, candidates, ref == LatestRehearsed)
		suspicious = slices.Concat(slices.DeleteFunc(group, func(b *Backup) bool {
			return b.Kind != KindOrdinary || b.Trusted() || found != nil && b.Started.Before(found.Started)
		}), suspicious)
		return found != nil, err
	})
	if err == nil && found == nil {
		err = unavailable(problems)
	}
	if err != nil {
		return nil, err
	}
	for _, p := range problems {
		if at, ok := idTime(p.ID); ok && (found == nil || at.After(found.Started)) {
			return nil, fail.WithHint(fmt.Errorf("backup %s is the newest and cannot be read: %w", p.ID, p.Err), "give the id of an older backup to use that one")
		}
	}
	if n := len(suspicious); found == nil && n > 0 {
		return nil, fail.WithHint(fail.Usagef("the backups that %q could mean are suspicious: %s %s", ref, suspicious[n-1].ID, suspicious[n-1].Suspicious),
			"give its id to use it all the same; if it is right: etcdha snapshot accept %s", suspicious[n-1].ID)
	}
	if found == nil && lineage != "" {
		return nil, fail.WithHint(fail.Usagef("no backup %q in %s/%s, the lineage of the live cluster", ref, c.Cluster, lineage),
			"the store has other lineages: "+lineageHint)
	}
	if found != nil && until.IsZero() && c.Now != nil && found.Started.After(c.Now().Add(maxSkew)) {
		return nil, fail.WithHint(fail.Usagef("the newest backup, %s, is dated in the future: some clock is or was wrong", found.ID),
			"give its id to use it, or @TIME for the newest at or before a time")
	}
	c.tellSuspicious(ref, found, suspicious)
	return found, nil
}

// maxSkew is more than the difference between the clocks of two maintained hosts.
const maxSkew = time.Hour

// lastOf returns the last backup, or the last one whose latest rehearsal passed; nil
// if there is none.
func (c *Catalog) lastOf(ctx context.Context, backups []*Backup, rehearsed bool) (*Backup, error) {
	for _, b := range slices.Backward(backups) {
		if !rehearsed {
			return b, nil
		}
		if r, err := c.LatestReport(ctx, b, ReportRehearsal); err != nil || r != nil && r.Passed {
			return b, err
		}
	}
	return nil, nil
}

func parseTime(s string) (time.Time, error) {
	if t, ok := duration.ParseTime(s, time.Time{}); ok {
		return t, nil
	}
	return time.Time{}, fail.WithHint(fail.Usagef("invalid time %q", s), "for example @2026-11-20T23:52:11Z")
}
