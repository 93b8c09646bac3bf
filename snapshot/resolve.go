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

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
)

// Keywords that can be used in place of a backup id.
const (
	Latest          = "latest"
	LatestRehearsed = "latest-rehearsed"
)

// IsKeyword reports whether ref is "latest", "latest-rehearsed" or "@TIME", whose meaning depends on the store's content.
func IsKeyword(ref string) bool {
	return ref == Latest || ref == LatestRehearsed || strings.HasPrefix(ref, "@")
}

// Resolve finds the backup that ref names. ref is an id, a unique id prefix, "latest", "latest-rehearsed" or "@TIME".
// "@TIME" selects the newest backup that started at or before TIME, compared in whole seconds. TIME has the format of
// RFC 3339 or of backup ids. Resolve returns [fail.ErrUsage] if ref is unknown or ambiguous.
//
// "latest", "latest-rehearsed" and "@TIME" skip suspicious backups and search only one lineage. If the catalog spans several
// lineages, Resolve calls getLiveStatus for the live cluster's status. getLiveStatus may be nil, and may return nil if the
// cluster does not respond. Without a status, Resolve uses the newest lineage, unless the lineages may belong to different
// clusters.
//
// Within the lineage, "latest" and "latest-rehearsed" take the highest revision, because a clock may have been wrong. The
// date only breaks a tie. Resolve fails if a newer backup is unreadable.
//
// Resolve lists the store once and reads only the manifests that it needs.
func (c *Catalog) Resolve(ctx context.Context, ref string, getLiveStatus func(context.Context) *pb.StatusResponse) (*Backup, error) {
	found, err := c.Find(ctx, Search{Ref: ref, Live: getLiveStatus})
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

// Search holds the options of [Catalog.Find]. See [Catalog.Resolve] for the meaning of Ref and Live.
type Search struct {
	Ref        string
	Live       func(context.Context) *pb.StatusResponse
	AnyLineage bool               // search all lineages instead of choosing one first
	Skip       func(Listing) bool // reports whether to ignore a backup; it may be nil
}

// Find is like [Catalog.Resolve], but also returns the skipped backups for the caller to evaluate. It logs nothing, and
// does not fail if a newer backup is unreadable. If no backup matches, it returns an error and still sets Found.Passed.
func (c *Catalog) Find(ctx context.Context, s Search) (found Found, _ error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return found, err
	}
	if s.Skip != nil {
		listed = slices.DeleteFunc(listed, s.Skip)
	}

	if IsKeyword(s.Ref) {
		found, err = c.findByKeyword(ctx, listed, s)
	} else {
		found.Backup, err = c.findByPrefix(ctx, listed, s.Ref)
	}

	if err == nil && found.Backup == nil {
		err = fail.WithHint(fail.Usagef("no backup %q found for cluster %s in %s", s.Ref, c.Cluster, c.Store),
			"%s", listBackupsHint)
	}
	return found, err
}

// findByPrefix returns the backup whose id is ref or begins with it, or nil.
func (c *Catalog) findByPrefix(ctx context.Context, listed []Listing, ref string) (*Backup, error) {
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

// findByKeyword finds the backup that "latest", "latest-rehearsed" or "@TIME" names.
func (c *Catalog) findByKeyword(ctx context.Context, listed []Listing, s Search) (found Found, err error) {
	until := time.Time{}
	if at, ok := strings.CutPrefix(s.Ref, "@"); ok {
		if until, err = parseTime(at); err != nil {
			return found, err
		}
	}

	w := searchFilter{rehearsed: s.Ref == LatestRehearsed}
	if !s.AnyLineage {
		w.lineage, err = c.chooseLineage(ctx, listed, s.Live)
		if err != nil {
			return found, err
		}
	}

	// For "@TIME", drop the backups that started after TIME. Take each start time from the backup's id, which has whole
	// seconds, because users copy a backup's time without the fraction of a second. The exact start time would be slightly
	// later than the copied TIME, and the intended backup would be dropped.
	if !until.IsZero() {
		listed = slices.DeleteFunc(listed, func(l Listing) bool { return l.began().After(until) })
	}

	found, err = c.newest(ctx, listed, w)
	if err == nil && found.Backup != nil && until.IsZero() {
		err = c.preferHigherRevision(ctx, listed, w, &found)
	}
	if err != nil || found.Backup != nil {
		return found, err
	}
	if found.Doubt != nil {
		return found, found.Doubt
	}
	return found, c.explainNoMatch(s.Ref, w.lineage, found)
}

// explainNoMatch returns an error that says why ref matches none of the stored backups, or nil if there is no special reason.
func (c *Catalog) explainNoMatch(ref, lineage string, found Found) error {
	if b := lastSuspicious(onlySuspicious(found.Later())); b != nil {
		return fail.WithHint(fail.Usagef("all backups that match %q are suspicious (may lack data): backup %s %s", ref, b.ID, b.Suspicious),
			"to use the backup anyway, specify its id; if its data is correct, run: %s", advice.Command("etcdha snapshot accept "+b.ID))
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
