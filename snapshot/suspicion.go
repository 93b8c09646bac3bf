package snapshot

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// acceptSuffix is the name suffix of a record that accepts a suspicious backup. The record has the same directory and
// fields as a hold, but does not prevent pruning.
const acceptSuffix = "-accept.json"

// minKeysForLoss is the smallest key count at which losing half of the keys is suspicious. Smaller data sets can halve
// in normal use. Even a new Kubernetes cluster has more keys.
const minKeysForLoss = 100

// Trusted reports whether the backup shows no sign of data loss compared with earlier backups, or a user has accepted it.
func (b *Backup) Trusted() bool {
	return b.Suspicious == "" || slices.ContainsFunc(b.holds, func(key string) bool { return strings.HasSuffix(key, acceptSuffix) })
}

// canBeLatest reports whether "latest" may select the backup.
func (b *Backup) canBeLatest() bool { return b.Kind == KindOrdinary && b.Trusted() }

// lastTrusted returns the newest trusted ordinary backup, or nil. backups is sorted by time.
func lastTrusted(backups []*Backup) *Backup {
	for _, b := range slices.Backward(backups) {
		if b.canBeLatest() {
			return b
		}
	}
	return nil
}

// lastSuspicious returns the newest ordinary backup if it is suspicious, or nil. backups is sorted by time.
func lastSuspicious(backups []*Backup) *Backup {
	for _, b := range slices.Backward(backups) {
		if b.Kind == KindOrdinary {
			if b.Trusted() {
				return nil
			}
			return b
		}
	}
	return nil
}

// SinceTrusted returns the newest readable, trusted, ordinary backup of any lineage, followed by all later backups.
// It returns nil if no backup is trusted.
//
// Deprecated: Use [Catalog.Find], which also says which backups are unreadable or misdated.
func (c *Catalog) SinceTrusted(ctx context.Context) ([]*Backup, error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return nil, err
	}

	found, _ := c.newest(ctx, listed, searchFilter{}) // a backup that cannot be read is not an error here
	if found.Backup == nil {
		return nil, ctx.Err()
	}
	return append([]*Backup{found.Backup}, found.Later()...), nil
}

// minBump is the threshold for detecting a restore with a revision bump: the revision must have grown by at least this much
// since a backup. No workload writes this many revisions between two backups.
//
// A Kubernetes restore adds twice this amount. The threshold is lower because the restore may have started from an older
// backup, which has a lower revision.
const minBump = 500_000_000

// suspicion returns why the new backup m may lack the data of its cluster, or "". It compares m with the newest trusted backup,
// given in the parameter named before, which may be nil. The parameter named lost is true if the cluster continues a lineage of
// suspicious backups.
//
// If both backups are in the same lineage, the revision cannot have decreased. The loss of most keys is then suspicious only in
// a Kubernetes cluster.
//
// If m is in a new lineage, the cluster was either restored or bootstrapped on empty disks. A bumped revision shows that it was
// restored on purpose, so m is not suspicious even if it has few keys.
func suspicion(m *Manifest, before *Backup, lost bool) string {
	if before == nil {
		return ""
	}

	begins := m.Cluster.Lineage != before.Cluster.Lineage
	if begins && !lost && m.Revision-before.Revision >= minBump {
		return ""
	}

	behind := (lost || begins && m.Revision < before.Revision) && before.TotalKeys > 0
	hasLostKeys := (begins || before.Values.HasKubernetes()) && hasLostMostKeys(m, before.Manifest)
	if !behind && !hasLostKeys {
		if m.lacksKubeSystemOf(before.Manifest) {
			return "lacks the namespace kube-system of backup " + before.ID
		}
		return ""
	}

	return fmt.Sprintf("has %s %s and revision %s; %s had %s and revision %s",
		humanize.Comma(m.TotalKeys), english.PluralWord(int(m.TotalKeys), "key", ""), humanize.Comma(m.Revision),
		before.ID, humanize.Comma(before.TotalKeys), humanize.Comma(before.Revision))
}

// lacksKubeSystemOf reports whether the kube-system namespace is known to have disappeared since an earlier backup.
func (m *Manifest) lacksKubeSystemOf(earlier *Manifest) bool {
	return earlier.KubeSystem && !m.KubeSystem && m.Events != nil
}

// WasBootstrappedSince reports whether the cluster was bootstrapped again, or its disks were reverted, since an earlier
// backup. This is the case if the lineage changed without a restore. A restored cluster is recognized by having more
// revisions than raft entries.
func (b *Backup) WasBootstrappedSince(earlier *Backup) bool {
	return b.Cluster.Lineage != earlier.Cluster.Lineage && b.Revision <= int64(b.RaftIndex)
}

// HasLostKubernetes reports whether a cluster was bootstrapped again since an earlier backup of Kubernetes, or has lost the
// namespace kube-system. It returns false if earlier is nil.
func (b *Backup) HasLostKubernetes(earlier *Backup) bool {
	if earlier == nil || !earlier.Values.HasKubernetes() {
		return false
	}
	return b.WasBootstrappedSince(earlier) || b.lacksKubeSystemOf(earlier.Manifest)
}

// hasLostMostKeys reports whether more than half of the keys have disappeared. It excludes Kubernetes Events, which
// expire after an hour and can make up most of the keys. It returns false for backups from earlier etcdha versions,
// which lack the Event count.
func hasLostMostKeys(m, before *Manifest) bool {
	if m.Events == nil || before.Events == nil {
		return false
	}
	had := before.TotalKeys - *before.Events
	return had >= minKeysForLoss && 2*(m.TotalKeys-*m.Events) < had
}

// Accept marks a suspicious backup as trusted, along with later backups in its lineage that have about the same data.
// It returns the ids of the newly accepted backups, which excludes backups that were already trusted.
func (c *Catalog) Accept(ctx context.Context, b *Backup, h Hold, random io.Reader) ([]string, error) {
	own := *c
	own.Lineage = b.Cluster.Lineage
	backups, _, err := own.List(ctx)
	if err != nil {
		return nil, err
	}

	var accepted []string
	for _, later := range backups {
		isExcluded := later.ID != b.ID && (later.Started.Before(b.Started) || suspicion(later.Manifest, b, false) != "")
		if isExcluded || later.Trusted() {
			continue
		}

		suffix, err := randomHex(random, 2)
		if err != nil {
			return accepted, err
		}
		h.Name = path.Join(holdsDir, h.Time.UTC().Format(timeFormat)+"-"+suffix+acceptSuffix)
		if err := c.putHold(ctx, later, h); err != nil {
			return accepted, err
		}
		accepted = append(accepted, later.ID)
	}

	return accepted, nil
}

func onlySuspicious(backups []*Backup) []*Backup {
	return slices.DeleteFunc(slices.Clone(backups), func(b *Backup) bool { return b.Kind != KindOrdinary || b.Trusted() })
}

// WarnOfSuspicious logs a warning if the search for ref has skipped suspicious backups. The parameter named found is the backup
// that was chosen instead. The parameter named later holds the backups that are newer than the chosen backup, sorted by time.
func (c *Catalog) WarnOfSuspicious(ref string, found *Backup, later []*Backup) {
	passed := onlySuspicious(later)
	if c.Log == nil || len(passed) == 0 {
		return
	}

	newest := passed[len(passed)-1]
	c.Log.Warn("using an older backup, because the newer backups are suspicious (they may lack data). "+
		"If the data in a suspicious backup is correct, accept that backup with etcdha snapshot accept ID",
		"asked", ref, "used", found.ID, "suspicious", len(passed), "newest", newest.ID, "reason", newest.Suspicious)
}
