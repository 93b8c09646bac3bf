// Package source reads the snapshot that a user names. The snapshot can be a file, an object in a bucket, a backup in a
// store, or a backup with later changes. Files and objects may have been packed by another tool. Callers handle all of
// these in the same way.
//
// Every command uses [Stores.Choose] to resolve a name to a backup and its changes.
package source

import (
	"context"
	"io"
	"time"

	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A Source is a snapshot in a file or in a store.
type Source struct {
	Name    string // the file name, the object's URL, or the backup's ID
	Backup  *snapshot.Backup
	Catalog *snapshot.Catalog // the catalog that contains Backup
	Choice  *Choice           // the choice that selected Backup, or nil

	// Moment, if set, makes Verify roll the snapshot back to an earlier revision.
	Moment restore.Moment

	// Replayed is set after the change log has been replayed. It stays nil if the source uses no change log.
	Replayed *replay.State

	file    *file    // nil for a backup
	changes *changes // nil if no change log is replayed
	now     func() time.Time
}

// FromBackup returns a Source for a backup in a store.
func FromBackup(catalog *snapshot.Catalog, b *snapshot.Backup, now func() time.Time) *Source {
	return &Source{Name: b.ID, Backup: b, Catalog: catalog, now: now}
}

// Opened is a verified snapshot, unpacked and decrypted. The caller closes it.
type Opened struct {
	*snapshot.Verification
	Plain io.ReaderAt // nil if the snapshot cannot be decrypted or unpacked
	Size  int64       // the size of Plain in bytes

	// RolledBackFrom is the revision that the snapshot had before [Source.Moment] was applied, or 0.
	RolledBackFrom int64

	close func() error
}

// Close removes the temporary file, if there is one.
func (o *Opened) Close() error {
	if o.close == nil {
		return nil
	}
	return o.close()
}

// Verify runs all checks and returns the open snapshot. spoolDir needs room for one temporary file as large as the db, or
// for two such files if s.Moment is set.
func (s *Source) Verify(ctx context.Context, spoolDir string) (*Opened, error) {
	if s.changes != nil {
		return s.verifyChanges(ctx, spoolDir)
	}

	in, err := s.verify(ctx, spoolDir)
	if err != nil || s.Moment == nil {
		return in, err
	}
	if in.Plain == nil || in.Checks.ContentErr() != nil {
		return in, nil
	}
	return s.rollBack(ctx, in, spoolDir)
}

func (s *Source) verify(ctx context.Context, spoolDir string) (*Opened, error) {
	if s.file != nil {
		return s.file.verify(ctx, spoolDir, s.now)
	}

	v, spool, err := s.Catalog.VerifyBackup(ctx, s.Backup, spoolDir, s.now)
	if err != nil || spool == nil {
		return &Opened{Verification: v}, err
	}
	return &Opened{Verification: v, Plain: spool, Size: spool.Size(), close: spool.Close}, nil
}

// Input returns the snapshot as the input of a restore. report receives the progress of reading a file. A backup reports
// its progress through the catalog instead.
func (s *Source) Input(ctx context.Context, report progress.Report) (restore.Input, error) {
	if s.changes != nil {
		return s.changesInput(), nil
	}

	if s.file == nil {
		return restore.Input{
			Size:     s.Backup.DB.Size + dbfile.DigestSize,
			Revision: s.Backup.Revision,
			Write:    func(ctx context.Context, w io.Writer) error { return s.Catalog.Fetch(ctx, s.Backup, w) },
		}, nil
	}

	size, err := s.file.size(ctx)
	if err != nil {
		return restore.Input{}, err
	}
	return restore.Input{Size: size, Write: func(ctx context.Context, w io.Writer) error {
		return s.file.write(ctx, w, size, report)
	}}, nil
}

// IsBackup reports whether the source is an unmodified backup, with no rollback and no replayed changes.
func (s *Source) IsBackup() bool { return s.Backup != nil && s.Moment == nil && s.changes == nil }

// Record stores the report next to the backup, and returns an error if a check has failed. It stores nothing unless the
// source is an unmodified backup.
func (s *Source) Record(ctx context.Context, r snapshot.Report) error {
	if !s.IsBackup() {
		return r.Checks.Err()
	}
	return s.Catalog.Conclude(ctx, s.Backup, r)
}
