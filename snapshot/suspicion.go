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

	"github.com/etcdha/etcdha/internal/advice"
)

// acceptSuffix ends the name of a marker file that says that a user has accepted a backup despite signs of data loss. The
// marker is stored in the same directory, and has the same fields, as a [Hold]. Unlike a hold, it does not protect the
// backup from pruning.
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

// minBump is used to recognize a restore that has bumped the revision, that is, raised it far ahead. Such a restore is
// assumed if the revision has grown by at least minBump since a backup. No workload writes this many revisions between two
// backups.
//
// A restore raises the revision by at least twice minBump. The threshold is lower than that, because the restore may
// have started from an older backup, which has a lower revision.
const minBump = 500_000_000

// suspicion returns why the new backup m seems to have lost data, or "" if it does not. It compares m with lastTrusted, the
// newest trusted backup, which may be nil. alreadyLost is true if the cluster continues a lineage (unbroken history) whose
// backups already seem to have lost data.
//
// If both backups are in the same lineage, the revision cannot have decreased. If most keys have disappeared within a
// lineage, this counts as data loss only in a Kubernetes cluster.
//
// If m is in a new lineage, the cluster was either restored or bootstrapped on empty disks. A revision that has jumped far
// ahead (see minBump) shows a deliberate restore. In that case, m is not suspected even if it has few keys.
func suspicion(m *Manifest, lastTrusted *Backup, alreadyLost bool) string {
	if lastTrusted == nil {
		return ""
	}

	begins := m.Cluster.Lineage != lastTrusted.Cluster.Lineage
	if begins && !alreadyLost && m.Revision-lastTrusted.Revision >= minBump {
		return ""
	}

	wentBack := begins && m.Revision < lastTrusted.Revision
	behind := (alreadyLost || wentBack) && lastTrusted.TotalKeys > 0
	hasLostKeys := (begins || lastTrusted.Values.HasKubernetes()) && hasLostMostKeys(m, lastTrusted.Manifest)
	if !behind && !hasLostKeys {
		if m.lacksKubeSystemOf(lastTrusted.Manifest) {
			return "lacks the namespace kube-system of backup " + lastTrusted.ID
		}
		return ""
	}

	return fmt.Sprintf("has %s %s and revision %s; %s had %s and revision %s",
		humanize.Comma(m.TotalKeys), english.PluralWord(int(m.TotalKeys), "key", ""), humanize.Comma(m.Revision),
		lastTrusted.ID, humanize.Comma(lastTrusted.TotalKeys), humanize.Comma(lastTrusted.Revision))
}

// lacksKubeSystemOf reports whether the kube-system namespace is known to have disappeared since an earlier backup.
func (m *Manifest) lacksKubeSystemOf(earlier *Manifest) bool {
	return earlier.KubeSystem && !m.KubeSystem && m.Events != nil
}

// WasBootstrappedSince reports whether, between the earlier backup and b, the cluster was bootstrapped again or had its
// disks rolled back. It assumes so if the two backups belong to different lineages (cluster histories), and no restore
// explains the difference. A restore is recognized by b's revision being higher than b's raft index.
func (b *Backup) WasBootstrappedSince(earlier *Backup) bool {
	return b.Cluster.Lineage != earlier.Cluster.Lineage && b.Revision <= int64(b.RaftIndex)
}

// HasLostKubernetes reports whether the cluster lost its Kubernetes data between the earlier backup and b. This is the case
// if the cluster was bootstrapped again, or if the namespace kube-system has disappeared. It returns false if the earlier
// backup is nil or holds no Kubernetes data.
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

const acceptBackup advice.Command = "etcdha snapshot accept ID"

// WarnOfSuspicious logs a warning if resolving a backup reference, such as "latest", has skipped backups that seem to have
// lost data. Its arguments are the reference, the backup that was chosen, and all backups newer than the chosen one, sorted
// by time.
func (c *Catalog) WarnOfSuspicious(ref string, found *Backup, later []*Backup) {
	passed := onlySuspicious(later)
	if c.Log == nil || len(passed) == 0 {
		return
	}

	newest := passed[len(passed)-1]
	c.Log.Warn("using an older backup, because the newer backups are suspicious (they may lack data)",
		"asked", ref, "used", found.ID, "suspicious", len(passed), "newest", newest.ID, "reason", newest.Suspicious,
		"hint", advice.Hintf("if the data in a suspicious backup is correct, accept that backup with %s", acceptBackup))
}
