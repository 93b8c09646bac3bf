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

// acceptSuffix ends the names of the records that somebody has accepted a suspicious
// backup. They are stored beside the holds, have the same fields, and hold nothing.
const acceptSuffix = "-accept.json"

// fewKeys is less than a new cluster of Kubernetes has. Half of fewer keys come and go in
// ordinary work.
const fewKeys = 100

// Trusted reports whether a backup has the data of its cluster, as far as the backups
// before it show, or whether somebody has accepted it.
func (b *Backup) Trusted() bool {
	return b.Suspicious == "" || slices.ContainsFunc(b.holds, func(key string) bool { return strings.HasSuffix(key, acceptSuffix) })
}

// counts reports whether a backup can be the latest one.
func (b *Backup) counts() bool { return b.Kind == KindOrdinary && b.Trusted() }

// lastTrusted returns the newest trusted ordinary backup, or nil. backups is sorted by time.
func lastTrusted(backups []*Backup) *Backup {
	for _, b := range slices.Backward(backups) {
		if b.counts() {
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

// SinceTrusted returns the newest trusted ordinary backup of all lineages that can be read, and all backups since, oldest
// first. It returns none if none is trusted.
//
// Deprecated: Use [Catalog.Find], which also says which backups are unreadable or misdated.
func (c *Catalog) SinceTrusted(ctx context.Context) ([]*Backup, error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return nil, err
	}
	found, _ := c.newest(ctx, listed, wanted{}) // a backup that cannot be read is not an error here
	if found.Backup == nil {
		return nil, ctx.Err()
	}
	return append([]*Backup{found.Backup}, found.Later()...), nil
}

// raised is by how many revisions a restore for Kubernetes leads at least above the last
// backup: half of the bump, since it can go back first. No work writes as many between
// two backups.
const raised = 500_000_000

// suspicion returns why a new backup may lack the data of its cluster, or "". before is
// the newest trusted backup, or nil. lost means that the cluster continues a lineage
// whose backups are suspicious.
//
// Within a lineage, revisions never go back, and only Kubernetes keeps most of its keys.
// In a new lineage, the cluster was restored or bootstrapped on empty disks. If its revision
// was raised, it was restored on purpose, perhaps to a time with few keys.
func suspicion(m *Manifest, before *Backup, lost bool) string {
	if before == nil {
		return ""
	}
	begins := m.Cluster.Lineage != before.Cluster.Lineage
	if begins && !lost && m.Revision-before.Revision >= raised {
		return ""
	}
	behind := (lost || begins && m.Revision < before.Revision) && before.TotalKeys > 0
	hasLostKeys := (begins || before.Values.HasKubernetes()) && mostGone(m, before.Manifest)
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

// lacksKubeSystemOf reports whether that namespace is known to be gone since an earlier backup.
func (m *Manifest) lacksKubeSystemOf(earlier *Manifest) bool {
	return earlier.KubeSystem && !m.KubeSystem && m.Events != nil
}

// WasBootstrappedSince reports whether the cluster has left the history of an earlier backup without a restore, which would give it
// more revisions than raft entries. It was then bootstrapped again, or its disks were reverted.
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

// mostGone reports whether more than half of the keys are gone. Events do not count,
// because they expire after an hour and can be most of the keys. Backups of earlier
// versions do not say how many they have.
func mostGone(m, before *Manifest) bool {
	if m.Events == nil || before.Events == nil {
		return false
	}
	had := before.TotalKeys - *before.Events
	return had >= fewKeys && 2*(m.TotalKeys-*m.Events) < had
}

// Accept records that a suspicious backup is right, and returns the ids of the accepted
// backups: later ones of its lineage with about the same data are accepted as well.
// It returns none if all of them were trusted before.
func (c *Catalog) Accept(ctx context.Context, b *Backup, h Hold, random io.Reader) ([]string, error) {
	own := *c
	own.Lineage = b.Cluster.Lineage
	backups, _, err := own.List(ctx)
	if err != nil {
		return nil, err
	}
	var accepted []string
	for _, later := range backups {
		if later.ID != b.ID && (later.Started.Before(b.Started) || suspicion(later.Manifest, b, false) != "") || later.Trusted() {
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

// WarnOfSuspicious logs that ref means found because later backups are suspicious, if any are. later is sorted by time.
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
