package recovery

import (
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/status"
)

// This file defines what a host reports about the backup that it would restore.

// Backup describes the backup and the change log that a host would restore. Hosts send it as one flat JSON object, so the
// names of the fields must be unique across its embedded parts.
type Backup struct {
	Snapshot
	Location
	Extent
	Trust
	Skipped

	Opens bool `json:"opens"` // whether the backup is readable with the given identities

	// Installation holds the daemon settings stored with the backup, or nil if they are unknown.
	Installation *Installation `json:"installation,omitempty"`

	// IsFile means that the backup is a snapshot file, and ID is the file name. See [FileBackup].
	IsFile bool `json:"-"`

	// LacksDigest means that the file is a db copied from a data directory, so it has no checksum.
	LacksDigest bool `json:"-"`

	Content    *Content `json:"-"` // nil until the backup has been fetched and verified
	ContentErr error    `json:"-"` // why the backup and its change log cannot be restored
}

// Snapshot describes the db in a backup and the cluster that it was taken from. A store has these facts in the manifest.
type Snapshot struct {
	ID       string           `json:"id"`
	Started  time.Time        `json:"started"`
	Misdated bool             `json:"misdated,omitempty"` // whether Started is in the future
	Revision int64            `json:"revision"`
	Last     salvage.Position `json:"last"`
	Size     int64            `json:"size"`           // size of the db in bytes
	Keys     []string         `json:"keys,omitempty"` // encryption recipients; empty if the backup is not encrypted
	Files    bool             `json:"files"`          // whether the backup includes host files

	Cluster uint64   `json:"cluster"`
	Lineage string   `json:"lineage"`
	Members []string `json:"members"` // member names

	// ClientURLs are the client URLs of the members. Backups by earlier versions of etcdha do not record them.
	ClientURLs []string `json:"clientURLs,omitempty"`

	IsKubernetes bool `json:"kubernetes,omitempty"` // whether the backup contains Kubernetes objects
	KubeSystem   bool `json:"kubeSystem,omitempty"` // whether the manifest records the kube-system namespace
}

// Location says which stores have a backup.
type Location struct {
	Name   string  `json:"name"` // the cluster's name in the store
	Store  Store   `json:"store"`
	Copies []Store `json:"copies,omitempty"` // other stores with the same backup and changes
	Hidden string  `json:"hidden,omitempty"` // describes deleted or overwritten backups in a versioned store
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

// Extent says at which point of the cluster's history a restore from a backup ends.
type Extent struct {
	Log Log `json:"log"`

	// End is the value of --at that selects the end of the change log.
	End string `json:"end,omitempty"`

	// Cut is the time to roll back to, if the rollback takes the data from the revision history inside the backup's db.
	// Cut is zero if there is no rollback, or if the rollback replays the change log instead.
	Cut time.Time `json:"cut,omitzero"`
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

// Trust holds what the store of a backup knows about a loss of data before or after it.
type Trust struct {
	// Suspicious lists the later backups that are not trusted, oldest first.
	Suspicious []status.Backup `json:"suspicious,omitempty"`

	// HasBranched means that, after this backup, the cluster was reverted to an older state and has continued from there.
	// The backups of that new history are marked as suspicious.
	HasBranched bool `json:"hasBranched,omitempty"`

	// IsUnjudged means that the store could not check this backup for a loss of data. All backups in the store come from
	// one unbroken history of the cluster, called a lineage. If that lineage began with a loss of data, the store had no
	// earlier backup to compare with, and so did not mark this backup as suspicious.
	IsUnjudged bool `json:"unjudged,omitempty"`
}

// Skipped lists the stores and backups that a host did not use, although they may have better data.
type Skipped struct {
	Failed       []int    `json:"failed,omitempty"`       // indexes of the stores that cannot be read
	FailedStores []string `json:"failedStores,omitempty"` // a message for each unreadable store

	// Passed has one message for each backup that has a later date than this backup, but was skipped. A backup is skipped
	// if it is unreadable or its date is wrong.
	Passed []string `json:"passed,omitempty"`

	// Unavailable explains why a newer, possibly intact backup could not be read.
	Unavailable string `json:"unavailable,omitempty"`

	// Alternatives lists other intact backups that the operator may prefer, the most likely choice first.
	Alternatives []Alternative `json:"alternatives,omitempty"`
}

// An Alternative is a backup that a recovery could use, but does not.
type Alternative struct {
	Brief  string `json:"brief"`  // a short description
	Detail string `json:"detail"` // a full description, with instructions for using the backup

	Commands []advice.Command `json:"commands,omitempty"` // the commands in Detail
}

// Advice returns Detail with its commands.
func (a Alternative) Advice() advice.Hint { return advice.Hint{Text: a.Detail, Commands: a.Commands} }
