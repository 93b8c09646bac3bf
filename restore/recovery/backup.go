package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/status"
)

// Backup describes the backup and the change log that a host would restore.
type Backup struct {
	ID       string           `json:"id"`
	Name     string           `json:"name"`             // the cluster's name in the store
	Hidden   string           `json:"hidden,omitempty"` // describes deleted or overwritten backups in a versioned store
	Cluster  uint64           `json:"cluster"`
	Started  time.Time        `json:"started"`
	Revision int64            `json:"revision"`
	Last     salvage.Position `json:"last"`
	Members  []string         `json:"members"`        // member names
	Size     int64            `json:"size"`           // size of the db in bytes
	Keys     []string         `json:"keys,omitempty"` // encryption recipients; empty if the backup is not encrypted
	Opens    bool             `json:"opens"`          // whether the backup is readable with the given identities
	Files    bool             `json:"files"`          // whether the backup includes host files
	Log      Log              `json:"log"`

	// Cut is the time to roll back to, if the rollback takes the data from the revision history inside the backup's db.
	// Cut is zero if there is no rollback, or if the rollback replays the change log instead.
	Cut time.Time `json:"cut,omitzero"`

	Lineage      string  `json:"lineage"`
	IsKubernetes bool    `json:"kubernetes,omitempty"` // whether the backup contains Kubernetes objects
	KubeSystem   bool    `json:"kubeSystem,omitempty"` // whether the manifest records the kube-system namespace
	Misdated     bool    `json:"misdated,omitempty"`   // whether Started is in the future
	Store        Store   `json:"store"`
	Copies       []Store `json:"copies,omitempty"` // other stores with the same backup and changes

	// ClientURLs are the client URLs of the members. Backups by earlier versions of etcdha do not record them.
	ClientURLs []string `json:"clientURLs,omitempty"`

	// Installation holds the daemon settings stored with the backup, or nil if they are unknown.
	Installation *Installation `json:"installation,omitempty"`

	// Suspicious lists the later backups that are not trusted, oldest first.
	Suspicious []status.Backup `json:"suspicious,omitempty"`

	// HasBranched means that, after this backup, the cluster was reverted to an older state and has continued from there.
	// The backups of that new history are marked as suspicious.
	HasBranched bool `json:"hasBranched,omitempty"`

	// End is the value of --at that selects the end of the change log.
	End string `json:"end,omitempty"`

	// IsUnjudged means that the store could not check this backup for a loss of data. All backups in the store come from
	// one unbroken history of the cluster, called a lineage. If that lineage began with a loss of data, the store had no
	// earlier backup to compare with, and so did not mark this backup as suspicious.
	IsUnjudged bool `json:"unjudged,omitempty"`

	Failed       []int    `json:"failed,omitempty"`       // indexes of the stores that cannot be read
	FailedStores []string `json:"failedStores,omitempty"` // a message for each unreadable store

	// Passed has one message for each backup that has a later date than this backup, but was skipped. A backup is skipped
	// if it is unreadable or its date is wrong.
	Passed []string `json:"passed,omitempty"`

	// Unavailable explains why a newer, possibly intact backup could not be read.
	Unavailable string `json:"unavailable,omitempty"`

	// Alternatives lists other intact backups that the operator may prefer, the most likely choice first.
	Alternatives []Alternative `json:"alternatives,omitempty"`

	// IsFile means that the backup is a snapshot file, and ID is the file name. See [FileBackup].
	IsFile bool `json:"-"`

	// LacksDigest means that the file is a db copied from a data directory, so it has no checksum.
	LacksDigest bool `json:"-"`

	Content    *Content `json:"-"` // nil until the backup has been fetched and verified
	ContentErr error    `json:"-"` // why the backup and its change log cannot be restored
}

// An Alternative is a backup that a recovery could use, but does not.
type Alternative struct {
	Brief  string `json:"brief"`  // a short description
	Detail string `json:"detail"` // a full description, with instructions for using the backup
}

// A Store identifies one of the backup stores that a recovery reads.
type Store struct {
	Index int    `json:"index"`
	Place string `json:"place"` // the location as shown in messages
}

// A Copy identifies a backup in a specific store.
type Copy struct {
	Store int    `json:"store"` // index of the store
	ID    string `json:"id"`
}

// Content describes what a backup contains. It is available once the backup has been fetched and verified.
type Content struct {
	State
	KubernetesCAs []string `json:"kubernetesCAs,omitempty"` // fingerprints of public keys

	KeptFiles []string        `json:"keptFiles,omitempty"` // names of the host files; empty if they are unreadable
	HostKeys  clusterkeys.Set `json:"hostKeys,omitempty"`  // the cluster keys found in the host files
	FilesErr  string          `json:"filesErr,omitempty"`  // why the host files cannot be read

	// KeysIn is the ID of an earlier backup that has the cluster keys. It is set only if this backup lacks some keys.
	KeysIn string `json:"keysIn,omitempty"`

	// KubeadmKeys names the host file that decrypts kubeadm's ConfigMaps, if they are encrypted.
	KubeadmKeys string `json:"kubeadmKeys,omitempty"`

	// Encryption lists the encryption-at-rest keys in use, and whether the host files provide them.
	Encryption []kubernetes.KeyUse `json:"encryption,omitempty"`
}

// Log describes where the change log after a backup ends. If no changes were captured, the log ends at the backup.
type Log struct {
	Revision int64     `json:"revision"`
	Until    time.Time `json:"until"`            // a time at which the cluster was at Revision
	Damage   string    `json:"damage,omitempty"` // why later changes cannot be used
	Unread   string    `json:"unread,omitempty"` // why the change log could not be read this time

	// Suspicion is a warning that replaying the change log may also replay a loss of data. It is set if a later backup
	// from the same cluster history is marked as suspicious, because it seems to have lost data.
	Suspicion string `json:"suspicion,omitempty"`
}

// A Moment is a point in a cluster's history. Revision includes every write that was acknowledged up to Time.
type Moment struct {
	Revision int64
	Time     time.Time
}

func (b *Backup) state() *State {
	s := State{Revision: b.Revision, Size: b.Size}
	if b.Content != nil {
		s = b.Content.State
	}
	s.Cluster = b.Cluster
	return &s
}

// IsNewer reports whether b restores a later state than the other backup. Two hosts can report different backups: each
// host may have its own store directory, and the hosts read the growing change log at different times.
//
// One host's store directory may have been wiped together with the cluster. That store then holds only backups of the
// emptied cluster, and cannot tell that they lack data. So if b's store suspects a loss of data in the other backup's
// history, b wins regardless of the times, and vice versa.
//
// If both backups come from the same unbroken history of the cluster, the higher revision wins, because a clock can be
// wrong.
func (b *Backup) IsNewer(other *Backup) bool {
	if b.suspects(other) != other.suspects(b) {
		return b.suspects(other)
	}
	if b.ID == other.ID || b.Lineage == other.Lineage {
		return cmp.Or(cmp.Compare(b.Log.Revision, other.Log.Revision), b.snapshotTime().Compare(other.snapshotTime())) > 0
	}
	return b.endTime().After(other.endTime())
}

// suspects reports whether b's store suspects a loss of data in the other backup, which the other backup's own store could
// not notice. Two things must hold. The store of b marks the other backup's lineage (its unbroken cluster history) as
// suspicious. And the other backup's store has no earlier lineage to compare with.
func (b *Backup) suspects(other *Backup) bool {
	isOfOther := func(later status.Backup) bool { return later.Lineage == other.Lineage && later.Lineage != b.Lineage }
	return other.IsUnjudged && slices.ContainsFunc(b.Suspicious, isOfOther)
}

// snapshotTime returns a time up to which the backup includes every write. The result is never in the future.
func (b *Backup) snapshotTime() time.Time {
	switch {
	case b.Misdated:
		return unknownTime
	// The change log cannot really end before its backup began. If it seems to, the clock that dated the backup was
	// slightly ahead, so use the log's earlier time.
	case !b.Log.Until.IsZero() && b.Log.Until.Before(b.Started):
		return b.Log.Until
	}
	return b.Started
}

// endTime returns a time up to which the backup and its change log include every write.
func (b *Backup) endTime() time.Time { return later(b.snapshotTime(), b.Log.Until) }

// PassedOver describes the stores and backups that were skipped, but may have newer data than v.Backup. Only the host that
// found v.Backup decides which stores are listed as unreadable. It is normal for other hosts to fail to read a store,
// because a store directory often exists on only one host.
func (v *View) PassedOver() []string {
	var backups []string
	for _, h := range v.where(func(h *Host) bool { return h.Backup != nil }) {
		backups = append(backups, h.Backup.Passed...)
		if v.Backup.suspects(h.Backup) {
			backups = append(backups, fmt.Sprintf("backup %s on %s, because another host reports that this backup's lineage may have lost data",
				h.Backup.ID, h.Name))
		}
	}

	slices.Sort(backups)
	return slices.Concat(v.Backup.FailedStores, slices.Compact(backups))
}

// Alternatives returns the [Backup.Alternatives] that any host has found.
func (v *View) Alternatives() (all []Alternative) {
	for _, h := range v.where(func(h *Host) bool { return h.Backup != nil }) {
		for _, a := range h.Backup.Alternatives {
			if !slices.Contains(all, a) {
				all = append(all, a)
			}
		}
	}
	return all
}

// NeedsContent reports whether the backup must be fetched before a plan can be made. The backup is not needed if the hosts
// belong to the cluster that was backed up, and that cluster can continue with the data on its hosts.
func (v *View) NeedsContent() bool {
	if v.Rollback != nil {
		return true
	}

	s := v.sourceOnHosts()
	if v.mayBeWiped(s.state) || s.state.KubeadmUnread && len(v.Target) > 0 {
		return true
	}
	return !s.canUseOwnData() || s.state.Cluster != v.Backup.Cluster || len(v.where(v.isBare)) > 0
}

// mayBeWiped reports whether a cluster may have lost its kube-system namespace. A namespace that seems to be missing has
// two possible causes: the data was lost, or the cluster uses another key prefix. The backup's manifest normally tells the
// two apart, because it records whether the namespace was found. Manifests from earlier etcdha versions lack that record,
// so the content of such a backup must be read.
func (v *View) mayBeWiped(s *State) bool {
	b := v.Backup
	isBehind := b.IsKubernetes && s.Revision < b.Revision
	return s.LacksSystem && (b.KubeSystem || isBehind)
}

// Readers returns the hosts that can read the backup, longest change log first. A copied store directory may lack the log.
func (v *View) Readers() []*Host {
	readers := v.where(func(h *Host) bool { return h.Backup != nil && h.Backup.ID == v.Backup.ID })
	slices.SortStableFunc(readers, func(a, b *Host) int { return cmp.Compare(b.Backup.Log.Revision, a.Backup.Log.Revision) })
	return readers
}

// cutMargin is how much earlier than the requested time, [Backup.Cut], the restored data may end. The time is mapped to a
// revision with the timestamps in the Kubernetes leases, and kubelets renew those only every 10 seconds.
const cutMargin = 15 * time.Second

// storeEnd returns the moment that a restore from the store would reach.
func (v *View) storeEnd() Moment {
	b := v.Backup
	if !b.Cut.IsZero() {
		return Moment{b.state().Revision, b.Cut.Add(-cutMargin)}
	}
	if v.Revision != 0 && v.Revision != b.Log.Revision {
		return Moment{v.Revision, b.snapshotTime()} // the revision's time is unknown, so use the backup's time
	}
	return Moment{b.Log.Revision, b.endTime()}
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// BackupArgs returns the command-line arguments that select the backup and its changes. They select the same state on
// every host, even while the change log grows.
func (v *View) BackupArgs() []string {
	if v.hasFile() {
		return []string{SnapshotCopy}
	}
	if cut := v.Backup.Cut; !cut.IsZero() {
		return []string{v.Backup.ID, "--at", cut.Format(time.RFC3339Nano)}
	}
	if end := v.storeEnd(); end.Revision > v.Backup.Revision {
		return []string{v.Backup.ID, "--rev", strconv.FormatInt(end.Revision, 10)}
	}
	return []string{v.Backup.ID}
}

// Stored describes the data that a restore from the store would produce, for use in messages.
func (v *View) Stored() string {
	b := v.Backup
	backup := fmt.Sprintf("backup %s of %s", b.ID, formatTime(b.Started))
	if b.Misdated {
		backup = "backup " + b.ID + " (dated in the future)"
	}

	switch end := v.storeEnd(); {
	case b.IsFile:
		return fmt.Sprintf("%s (revision %d)", b.ID, b.Revision)
	case !b.Cut.IsZero():
		return fmt.Sprintf("%s (revision %d), from the history in backup %s", formatTime(b.Cut), end.Revision, b.ID)
	case end.Revision <= b.Revision:
		return backup
	case end.Revision == b.Log.Revision && end.Time.After(unknownTime):
		return fmt.Sprintf("%s with its changes up to %s (revision %d)", backup, formatTime(end.Time), end.Revision)
	default:
		return fmt.Sprintf("%s with its changes up to revision %d", backup, end.Revision)
	}
}

// checkBackup returns an error if the backup cannot be restored. A damaged or suspicious change log is an error unless
// the user has chosen a revision.
func (v *View) checkBackup() error {
	b := v.Backup
	switch {
	case !b.Opens:
		return fail.WithHint(fail.Usagef("backup %s is encrypted, and none of the provided keys can decrypt it", b.ID),
			"pass --identity FILE with one of these keys: %s\nif the recovery key was replaced, use the newest recovery key",
			strings.Join(b.Keys, ", "))
	case v.Revision == 0 && b.Unavailable != "":
		return fail.WithHint(fmt.Errorf("a backup that is newer than %s is unavailable: %s", b.ID, b.Unavailable),
			"repeat the command; if the store keeps failing, add --rev %d to recover without the newer backup. "+
				"Changes after that revision are then not restored", b.Log.Revision)
	case v.Revision == 0 && b.Log.Damage != "":
		return fail.WithHint(fail.Verificationf("some changes after backup %s cannot be restored: %s", b.ID, b.Log.Damage),
			"to restore only the changes that can be verified (up to %s), add --rev %d", formatTime(b.Log.Until), b.Log.Revision)
	case v.Revision != b.Revision && b.Log.Unread != "":
		return fail.WithHint(fmt.Errorf("cannot read the changes after backup %s: %s", b.ID, b.Log.Unread),
			"repeat the command; if the store keeps failing, add --rev %d to restore the backup without the later changes", b.Revision)
	case v.Revision == 0 && b.Log.Suspicion != "" && b.Log.Revision > b.Revision:
		return fail.WithHint(fail.Unsafef("the cluster may have lost data after backup %s: %s", b.ID, b.Log.Suspicion),
			"choose the revision to restore, between --rev %d (the backup) and --rev %d (the last change); "+
				"etcdha snapshot log shows the changes in that range", b.Revision, b.Log.Revision)
	case v.Revision != 0 && (v.Revision < b.Revision || v.Revision > b.Log.Revision):
		return fail.WithHint(fail.Usagef("--rev %d: backup %s and its change log cover only the revisions from %d to %d", v.Revision,
			b.ID, b.Revision, b.Log.Revision),
			"omit --rev to restore the newest revision; for an older revision, see etcdha restore --help")
	}
	return b.ContentErr
}
