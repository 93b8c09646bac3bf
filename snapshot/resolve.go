package snapshot

import (
	"cmp"
	"context"
	"errors"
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
// and may return nil if the cluster does not answer. The newest lineage is then meant, unless another one may be of another cluster.
//
// A backup that is dated in the future is the newest only if it has the highest revision. A newer backup that cannot be
// read is an error.
//
// It lists the store once and reads only the manifests that decide.
func (c *Catalog) Resolve(ctx context.Context, ref string, live func(context.Context) *pb.StatusResponse) (*Backup, error) {
	found, err := c.Find(ctx, Search{Ref: ref, Live: live})
	if err := cmp.Or(err, found.Doubt); err != nil {
		return nil, err
	}
	for _, p := range found.Passed {
		if p.Backup == nil && c.Log != nil {
			c.Log.Warn("skipping a backup", "store", c.Store.String(), "reason", p.Reason)
		}
	}
	c.WarnOfSuspicious(ref, found.Backup, found.Later())
	return found.Backup, nil
}

// Search has the options of [Catalog.Find]. Ref and Live are the arguments of [Catalog.Resolve].
type Search struct {
	Ref        string
	Live       func(context.Context) *pb.StatusResponse
	AnyLineage bool               // the newest backup decides the lineage
	Skip       func(Listing) bool // reports whether to ignore a backup; it may be nil
}

// Find is [Catalog.Resolve] for a caller that judges the backups which were passed over. It logs nothing, and a newer backup
// that cannot be read is not an error. Found.Passed is also set if no backup is found, which is an error.
func (c *Catalog) Find(ctx context.Context, s Search) (found Found, _ error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return found, err
	}
	if s.Skip != nil {
		listed = slices.DeleteFunc(listed, s.Skip)
	}
	if s.Ref == Latest || s.Ref == LatestRehearsed || strings.HasPrefix(s.Ref, "@") {
		found, err = c.byWord(ctx, listed, s)
	} else {
		found.Backup, err = c.byPrefix(ctx, listed, s.Ref)
	}
	if err == nil && found.Backup == nil {
		err = fail.WithHint(fail.Usagef("no backup %q found for cluster %s in %s", s.Ref, c.Cluster, c.Store),
			"check the cluster name, and list the backups: etcdha snapshot list")
	}
	return found, err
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
		return nil, fail.WithHint(fail.Usagef("%q is ambiguous: it matches %d backups: %s", ref, len(ids), strings.Join(ids, ", ")),
			"specify more characters of the id")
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

// byWord finds the backup that "latest", "latest-rehearsed" or "@TIME" names.
func (c *Catalog) byWord(ctx context.Context, listed []Listing, s Search) (found Found, err error) {
	until := time.Time{}
	if at, ok := strings.CutPrefix(s.Ref, "@"); ok {
		if until, err = parseTime(at); err != nil {
			return found, err
		}
	}
	w := wanted{rehearsed: s.Ref == LatestRehearsed}
	if !s.AnyLineage {
		if w.lineage, err = c.chooseLineage(ctx, listed, s.Live); err != nil {
			return found, err
		}
	}
	if !until.IsZero() { // by the time in the id, which has no fractions of a second, like the times that people copy
		listed = slices.DeleteFunc(listed, func(l Listing) bool { return l.began().After(until) })
	}
	if found, err = c.newest(ctx, listed, w); err != nil || found.Backup != nil {
		return found, err
	}
	if found.Doubt != nil {
		return found, found.Doubt
	}
	return found, c.whyNone(s.Ref, w.lineage, found)
}

// whyNone explains why ref means no backup although the store has some. It returns nil if there is nothing to explain.
func (c *Catalog) whyNone(ref, lineage string, found Found) error {
	if b := lastSuspicious(onlySuspicious(found.Later())); b != nil {
		return fail.WithHint(fail.Usagef("all backups that match %q are suspicious (may lack data): backup %s %s", ref, b.ID, b.Suspicious),
			"to use the backup anyway, specify its id; if its data is correct, run: etcdha snapshot accept %s", b.ID)
	}
	if lineage != "" {
		return fail.WithHint(fail.Usagef("no backup %q found in the current lineage (cluster history) %s/%s", ref, c.Cluster, lineage),
			"the store has other lineages: "+lineageHint)
	}
	if len(found.Passed) > 0 && errors.Is(found.Passed[0].Reason, ErrMisdated) {
		return fail.WithHint(fail.Usagef("no backup matches %q. A backup was skipped: %w", ref, found.Passed[0].Reason),
			"to use the skipped backup, specify its id")
	}
	return nil
}

func parseTime(s string) (time.Time, error) {
	if t, ok := duration.ParseTime(s, time.Time{}); ok {
		return t, nil
	}
	return time.Time{}, fail.WithHint(fail.Usagef("invalid time %q", s), "for example @2026-11-20T23:52:11Z")
}
