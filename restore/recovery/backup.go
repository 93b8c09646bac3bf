package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// Backup is what a restore would give on a host: a backup, and its changes.
type Backup struct {
	ID       string           `json:"id"`
	Name     string           `json:"name"`             // of the cluster in the store
	Hidden   string           `json:"hidden,omitempty"` // what was done to backups of its store
	Cluster  uint64           `json:"cluster"`
	Started  time.Time        `json:"started"`
	Revision int64            `json:"revision"`
	Last     salvage.Position `json:"last"`
	Members  []string         `json:"members"`        // names
	Size     int64            `json:"size"`           // bytes of the db
	Keys     []string         `json:"keys,omitempty"` // that decrypt it; none: it is not encrypted
	Opens    bool             `json:"opens"`          // with the identities that were given
	Files    bool             `json:"files"`          // it keeps files of a host
	Log      Log              `json:"log"`
	Cut      time.Time        `json:"cut,omitzero"` // a rollback ends at this time in its history, and uses no log

	Lineage      string  `json:"lineage"`
	IsKubernetes bool    `json:"kubernetes,omitempty"` // by its values
	KubeSystem   bool    `json:"kubeSystem,omitempty"` // as in its manifest
	Misdated     bool    `json:"misdated,omitempty"`   // Started is in the future
	Store        Store   `json:"store"`
	Copies       []Store `json:"copies,omitempty"` // other stores with the same backup and changes

	// ClientURLs are those of its members. Backups of earlier versions have none.
	ClientURLs []string `json:"clientURLs,omitempty"`

	// Installation is nil if none is known.
	Installation *Installation `json:"installation,omitempty"`

	// Suspicious has the later backups that are not trusted, oldest first.
	Suspicious []status.Backup `json:"suspicious,omitempty"`
	// HasBranched means that its cluster has gone on from an earlier state, in a suspicious lineage.
	HasBranched bool   `json:"hasBranched,omitempty"`
	End         string `json:"end,omitempty"` // the value of --at for the end of its log
	// IsUnjudged means that its store has no other lineage, and so could not see whether this one has lost data.
	IsUnjudged bool `json:"unjudged,omitempty"`

	Failed       []int    `json:"failed,omitempty"`       // indexes of the stores that cannot be read
	FailedStores []string `json:"failedStores,omitempty"` // each with its reason
	Passed       []string `json:"passed,omitempty"`       // backups with a later date that are unreadable or misdated, each with its reason
	Unavailable  string   `json:"unavailable,omitempty"`  // why a newer backup, which may be sound, could not be read

	// Alternatives has the sound backups that the operator may want instead, the most likely one first.
	Alternatives []Alternative `json:"alternatives,omitempty"`

	IsFile      bool `json:"-"` // see [FileBackup]; ID is its name
	LacksDigest bool `json:"-"` // the file is a db from a data directory

	Content    *Content `json:"-"` // nil: it was not read
	ContentErr error    `json:"-"` // why it cannot be restored with its changes
}

// An Alternative is a backup that a recovery could use, but does not.
type Alternative struct {
	Brief  string `json:"brief"`  // names it in a few words
	Detail string `json:"detail"` // also says how to use it
}

// A Store is one of the stores of a recovery.
type Store struct {
	Index int    `json:"index"`
	Place string `json:"place"` // for people
}

// A Copy is a backup in one store.
type Copy struct {
	Store int    `json:"store"` // its index
	ID    string `json:"id"`
}

// Content is what a backup shows once it was fetched and verified.
type Content struct {
	State
	KubernetesCAs []string `json:"kubernetesCAs,omitempty"` // fingerprints of public keys

	KeptFiles   []string            `json:"keptFiles,omitempty"`   // none if they cannot be read
	HostKeys    clusterkeys.Set     `json:"hostKeys,omitempty"`    // among them
	FilesErr    string              `json:"filesErr,omitempty"`    // why they cannot be read
	KeysIn      string              `json:"keysIn,omitempty"`      // if some are missing: an earlier backup that has them
	KubeadmKeys string              `json:"kubeadmKeys,omitempty"` // the kept file that decrypts ConfigMaps, if they are encrypted
	Encryption  []kubernetes.KeyUse `json:"encryption,omitempty"`  // tried with the kept files
}

// Log is how far the captured changes lead from a backup. Without any, it ends where the backup does.
type Log struct {
	Revision int64     `json:"revision"`
	Until    time.Time `json:"until"`            // the cluster was at Revision
	Damage   string    `json:"damage,omitempty"` // why later changes cannot be used
	Unread   string    `json:"unread,omitempty"` // why it could not be read just now
	// Suspicion says why the changes may include a loss of data: a later backup of the lineage is suspicious.
	Suspicion string `json:"suspicion,omitempty"`
}

// A Moment is a revision of a cluster, and a time up to which that has every acknowledged write.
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

// IsNewer compares the answers of two hosts: each can have its own directory, and they read a growing log at different times.
// Within a lineage revisions decide, because a clock can be wrong. A directory that was lost with the cluster has no earlier backup
// that would show the loss, so the suspicion of the other host counts.
func (b *Backup) IsNewer(other *Backup) bool {
	if b.suspects(other) != other.suspects(b) {
		return b.suspects(other)
	}
	if b.ID == other.ID || b.Lineage == other.Lineage {
		return cmp.Or(cmp.Compare(b.Log.Revision, other.Log.Revision), b.began().Compare(other.began())) > 0
	}
	return b.until().After(other.until())
}

func (b *Backup) suspects(other *Backup) bool {
	isOfOther := func(later status.Backup) bool { return later.Lineage == other.Lineage && later.Lineage != b.Lineage }
	return other.IsUnjudged && slices.ContainsFunc(b.Suspicious, isOfOther)
}

// began returns a time up to which the backup has every write. It is never in the future.
func (b *Backup) began() time.Time {
	switch {
	case b.Misdated:
		return unknownTime
	case !b.Log.Until.IsZero() && b.Log.Until.Before(b.Started): // the clock was a little ahead
		return b.Log.Until
	}
	return b.Started
}

// until is began for the backup with its changes.
func (b *Backup) until() time.Time { return later(b.began(), b.Log.Until) }

// PassedOver describes the stores and the backups that may have more than v.Backup. A store that fails only on another host does not
// count: a directory is often on one host.
func (v *View) PassedOver() []string {
	var backups []string
	for _, h := range v.where(func(h *Host) bool { return h.Backup != nil }) {
		backups = append(backups, h.Backup.Passed...)
		if v.Backup.suspects(h.Backup) {
			backups = append(backups, fmt.Sprintf("backup %s on %s, because another host reports that this backup's lineage "+
				"may have lost data", h.Backup.ID, h.Name))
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

// NeedsContent reports whether a plan depends on the content of the backup. It does not if its own cluster only has to go on.
func (v *View) NeedsContent() bool {
	if v.Rollback != nil {
		return true
	}
	s := v.sourceOnHosts()
	if v.mayBeWiped(s.state) || s.state.KubeadmUnread && len(v.Target) > 0 {
		return true
	}
	return s.way < starts || s.state.Cluster != v.Backup.Cluster || len(v.where(v.isBare)) > 0
}

// mayBeWiped reports whether a cluster may have lost kube-system. Only the content of an earlier version's backup shows whether it had that
// key, or another prefix.
func (v *View) mayBeWiped(s *State) bool {
	b := v.Backup
	isBehind := b.IsKubernetes && s.Revision < b.Revision
	return s.LacksSystem && (b.KubeSystem || isBehind)
}

// Readers returns the hosts that can read the backup, those with the longest log first. A copy of a directory can lack the log.
func (v *View) Readers() []*Host {
	readers := v.where(func(h *Host) bool { return h.Backup != nil && h.Backup.ID == v.Backup.ID })
	slices.SortStableFunc(readers, func(a, b *Host) int { return cmp.Compare(b.Backup.Log.Revision, a.Backup.Log.Revision) })
	return readers
}

// cutMargin is how much too early a cut can be. Its revision is found by the leases of Kubernetes, which kubelets renew every 10 seconds.
const cutMargin = 15 * time.Second

// storeEnd returns the moment to which the store is restored.
func (v *View) storeEnd() Moment {
	b := v.Backup
	if !b.Cut.IsZero() {
		return Moment{b.state().Revision, b.Cut.Add(-cutMargin)}
	}
	if v.Revision != 0 && v.Revision != b.Log.Revision {
		return Moment{v.Revision, b.began()} // the time of a revision is not known here
	}
	return Moment{b.Log.Revision, b.until()}
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// BackupArgs returns the arguments that name the backup with its changes. They mean the same on every host, also if the log grows.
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

// Stored describes what comes back from the store.
func (v *View) Stored() string {
	b := v.Backup
	backup := fmt.Sprintf("backup %s of %s", b.ID, clock(b.Started))
	if b.Misdated {
		backup = "backup " + b.ID + " (dated in the future)"
	}
	switch end := v.storeEnd(); {
	case b.IsFile:
		return fmt.Sprintf("%s (revision %d)", b.ID, b.Revision)
	case !b.Cut.IsZero():
		return fmt.Sprintf("%s (revision %d), from the history in backup %s", clock(b.Cut), end.Revision, b.ID)
	case end.Revision <= b.Revision:
		return backup
	case end.Revision == b.Log.Revision && end.Time.After(unknownTime):
		return fmt.Sprintf("%s with its changes up to %s (revision %d)", backup, clock(end.Time), end.Revision)
	default:
		return fmt.Sprintf("%s with its changes up to revision %d", backup, end.Revision)
	}
}

// checkBackup returns why the store cannot be restored. A doubtful log is refused unless the user has chosen a revision.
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
			"to restore only the changes that can be verified (up to %s), add --rev %d", clock(b.Log.Until), b.Log.Revision)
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
