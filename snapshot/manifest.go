package snapshot

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// Format is the format version of manifests and reports. This package reads and writes only this version.
const Format = 1

// Kinds of backup.
const (
	KindOrdinary  = "ordinary"
	KindEmergency = "emergency" // from a single surviving member and possibly stale; "latest" skips it
)

// Manifest describes a backup. It is written last: a backup exists if its manifest
// does. docs/store-format.md explains each field.
type Manifest struct {
	Format int    `json:"format"`
	ID     string `json:"id"`
	Kind   string `json:"kind"`

	Cluster ClusterRef `json:"cluster"`
	Member  MemberRef  `json:"member"`
	Origin  *Origin    `json:"origin,omitempty"` // nil in backups of earlier versions of etcdha

	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished"`

	Revision        int64  `json:"revision"`
	CompactRevision int64  `json:"compactRevision"`
	RaftTerm        uint64 `json:"raftTerm"`
	RaftIndex       uint64 `json:"raftIndex"`
	TotalKeys       int64  `json:"totalKeys"`
	Events          *int64 `json:"events,omitempty"` // the number of keys that are Kubernetes Events; nil if unknown
	Leases          *int   `json:"leases,omitempty"` // nil in backups of earlier versions of etcdha
	SizeInUse       int64  `json:"sizeInUse"`        // the size of the db without its free pages, in bytes
	StorageVersion  string `json:"storageVersion,omitempty"`

	// KubeSystem means that the backup has the key [dbfile.KubeSystem]. It is false in backups of earlier versions of etcdha.
	KubeSystem bool `json:"kubeSystem,omitempty"`

	// HistorySince is the time of the compact revision, at which the snapshot's history starts. It is known only for
	// Kubernetes, whose Lease objects contain timestamps.
	HistorySince time.Time `json:"historySince,omitzero"`

	// Members lists the members that are recorded in the db. etcd 3.5 and earlier do not load their membership from the db,
	// so with these versions the list can differ from the live member list. In backups from earlier etcdha versions, the
	// list may be empty or inaccurate; see [Manifest.MayHaveWrongRoles].
	Members []StoredMember `json:"members,omitempty"`

	// StaleMembers lists the outdated member entries in the db; see [dbfile.Content]. An upgrade to etcd 3.6 can revive them.
	StaleMembers []StoredMember `json:"staleMembers,omitempty"`

	// Auth is the cluster's authentication state. It is nil before etcd 3.5, which cannot report the state, and in
	// backups from earlier etcdha versions.
	Auth *Auth `json:"auth,omitempty"`

	StatusHash uint32       `json:"statusHash"` // the hash that "etcdutl snapshot status" prints
	HashKV     ManifestHash `json:"hashKV"`

	DB          seal.Sum         `json:"db"`     // the size and hash of the plain db, without the digest trailer
	Stored      StoredObject     `json:"stored"` // the data object in the store
	Compression seal.Compression `json:"compression"`
	Encryption  *Encryption      `json:"encryption,omitempty"`
	Files       *KeptFiles       `json:"files,omitempty"` // the host file archive, or nil
	Values      dbfile.Values    `json:"values"`

	// Installation is the encrypted configuration of the daemon that took the backup, or nil. See [Manifest.OpenInstallation].
	Installation []byte `json:"installation,omitempty"`

	// IsForChange means that the backup was taken for a change of members, before or after it. A prune removes no other
	// backup in its favor.
	IsForChange bool `json:"forChange,omitempty"`

	// Suspicious says why the cluster seems to have lost data since earlier backups in the store. It is normally "".
	// See [Backup.Trusted].
	Suspicious string `json:"suspicious,omitempty"`

	// Missing is set in a salvaged backup, and describes the revisions that could not be recovered. If it is set, etcd keys may
	// be outdated or absent, and deleted keys may have reappeared.
	Missing string `json:"missing,omitempty"`

	Etcdha string `json:"etcdha"` // the etcdha version that wrote the backup
}

// Auth is a cluster's authentication state, as etcd's AuthStatus call reports it. Its Revision field is etcd's auth
// revision, which identifies one state of the users and roles.
type Auth struct {
	Enabled  bool   `json:"enabled"`
	Revision uint64 `json:"revision"`
}

// ClusterRef names the cluster and the lineage that a backup belongs to.
type ClusterRef struct {
	Name    string `json:"name"`    // the name that the user gave the cluster
	ID      string `json:"id"`      // etcd's cluster id, in hex
	Lineage string `json:"lineage"` // changes with each restore or rebuild; see docs/store-format.md
}

// MemberRef is the member that streamed the snapshot.
type MemberRef struct {
	ID      string `json:"id"` // in hex
	Name    string `json:"name"`
	Version string `json:"version"` // the etcd version
}

// StoredMember is a member in the db of a snapshot.
type StoredMember struct {
	ID      string `json:"id"` // in hex
	Name    string `json:"name"`
	Learner bool   `json:"learner,omitempty"`
}

func storedMembers(members []dbfile.Member) (stored []StoredMember) {
	for _, m := range members {
		stored = append(stored, StoredMember{ID: strconv.FormatUint(m.ID, 16), Name: m.Name, Learner: m.IsLearner})
	}
	return stored
}

// MayHaveWrongRoles reports whether m.Members may list a voter as a learner. etcd 3.5 leaves outdated roles in its db,
// and earlier etcdha versions did not correct them. Read the backup's db to get the correct roles; see
// [dbfile.Content].
func (m *Manifest) MayHaveWrongRoles() bool {
	hasLearner := slices.ContainsFunc(m.Members, func(member StoredMember) bool { return member.Learner })
	return hasLearner && m.StorageVersion == "" && len(m.StaleMembers) == 0
}

// ManifestHash is the HashKV of the snapshot, and its comparison with the live member.
type ManifestHash struct {
	Hash            uint32  `json:"hash"`
	Revision        int64   `json:"revision"`
	CompactRevision int64   `json:"compactRevision"`
	Live            Verdict `json:"live"` // the result of the comparison with the source member
	Reason          string  `json:"reason,omitempty"`
}

// StoredObject describes an object in the backup's directory by name, size and hash.
type StoredObject struct {
	Name string `json:"name"`
	seal.Sum
}

// encryptionFormat is the only supported encryption format: https://age-encryption.org/v1.
const encryptionFormat = "age"

// Encryption describes how a stored object is encrypted.
type Encryption struct {
	Format     string   `json:"format"`
	Recipients []string `json:"recipients"` // fingerprints of the recipients' keys
}

// ErrNewerFormat means that a newer etcdha wrote a record.
var ErrNewerFormat = errors.New("unknown format")

// parseManifest parses a manifest and checks that it belongs to id.
func parseManifest(data []byte, id string) (*Manifest, error) {
	m := new(Manifest)
	if err := decodeRecord(data, m); err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}
	return m, m.check(id)
}

func (m *Manifest) check(id string) error {
	hasDigests := len(m.DB.SHA256) == 2*dbfile.DigestSize && len(m.Stored.SHA256) == 2*dbfile.DigestSize
	switch {
	case m.ID != id:
		return fail.Verificationf("manifest has backup id %q, but is stored under id %q", m.ID, id)
	case m.Kind != KindOrdinary && m.Kind != KindEmergency:
		return fail.Verificationf("manifest has unknown kind %q", m.Kind)
	case m.Compression != seal.Zstd && m.Compression != seal.None, m.Encryption != nil && m.Encryption.Format != encryptionFormat,
		m.Stored.Name != dataName(m.format()):
		return fail.Verificationf("the backup's manifest is invalid: its compression (%q) or encryption format is unknown, "+
			"or does not match the name of the data file, %q", m.Compression, m.Stored.Name)
	case !hasDigests || m.DB.Size <= 0 || m.Stored.Size <= 0:
		return fail.Verificationf("manifest has incomplete checksums")
	case m.Files != nil && (m.Encryption == nil || m.Files.Name != filesName):
		return fail.Verificationf("the manifest is invalid: its archive of host files, %q, has the wrong name or is not encrypted",
			m.Files.Name)
	case m.Files != nil && (m.Files.Archive.Size <= 0 || m.Files.Archive.Size > 2*maxFiles):
		// A valid archive can be slightly larger than maxFiles because of the tar footer, so the check allows twice that
		// size.
		return fail.Verificationf("manifest has an invalid size for the host file archive: %d bytes", m.Files.Archive.Size)
	}
	return nil
}

// format returns how the stored object is compressed and encrypted.
func (m *Manifest) format() seal.Format {
	return seal.Format{Compression: m.Compression, Encrypted: m.Encryption != nil}
}

// isPlain reports whether the snapshot is stored without compression or encryption.
func (m *Manifest) isPlain() bool {
	return m.format() == seal.Format{Compression: seal.None} && m.Stored.Size == m.DB.Size+dbfile.DigestSize
}

// newManifest returns a manifest with the fields that come from the db.
func newManifest(r *dbfile.Report) *Manifest {
	var events *int64
	if r.Events >= 0 {
		events = new(r.Events)
	}

	var auth *Auth
	if r.RaftTerm > 0 && !strings.HasPrefix(r.ClusterVersion, "3.4.") {
		auth = &Auth{Enabled: r.AuthEnabled, Revision: r.AuthRevision}
	}

	return &Manifest{
		Format:          Format,
		Kind:            KindOrdinary,
		Revision:        r.Revision,
		CompactRevision: r.CompactRevision,
		RaftTerm:        r.RaftTerm,
		RaftIndex:       r.RaftIndex,
		TotalKeys:       r.TotalKeys,
		Events:          events,
		KubeSystem:      r.KubeSystem,
		Leases:          new(r.Leases),
		SizeInUse:       r.SizeInUse,
		StorageVersion:  r.StorageVersion,
		Members:         storedMembers(r.Members),
		StaleMembers:    storedMembers(r.StaleMembers),
		Auth:            auth,
		StatusHash:      r.Hash,
		HashKV:          ManifestHash{Hash: r.HashKV, Revision: r.Revision, CompactRevision: r.CompactRevision},
		Values:          r.Values,
	}
}
