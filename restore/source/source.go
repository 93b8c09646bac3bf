// Package source reads the snapshot that a user names: a file or an object, which another tool may have packed, a backup
// in a store, or a backup with later changes. What is done with it does not depend on where it comes from.
// [Stores.Choose] decides which backup and which changes a name means, for every command.
//
// It is not offered to other programs: see docs/testing.md.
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
	Name    string // the file, the URL of the object, or the id of the backup
	Backup  *snapshot.Backup
	Catalog *snapshot.Catalog // of the backup
	Choice  *Choice           // that has led to the backup; may be nil

	// Moment cuts the snapshot that Verify returns at an earlier revision. It may be nil.
	Moment restore.Moment

	// Replayed is set once a source with changes of a log has built its db.
	Replayed *replay.State

	file    *file    // nil for a backup
	changes *changes // nil for a snapshot as it is
	now     func() time.Time
}

// FromBackup returns the source of a backup.
func FromBackup(catalog *snapshot.Catalog, b *snapshot.Backup, now func() time.Time) *Source {
	return &Source{Name: b.ID, Backup: b, Catalog: catalog, now: now}
}

// Opened is a verified snapshot, unpacked and decrypted. The caller closes it.
type Opened struct {
	*snapshot.Verification
	Plain io.ReaderAt // nil if the snapshot cannot be decrypted or unpacked
	Size  int64       // of Plain in bytes

	close func() error
}

// Close removes the temporary file, if there is one.
func (o *Opened) Close() error {
	if o.close == nil {
		return nil
	}
	return o.close()
}

// Verify runs all checks and returns the open snapshot. spoolDir is for a temporary file as large as the db, and for two
// of them with a Moment.
func (s *Source) Verify(ctx context.Context, spoolDir string) (*Opened, error) {
	if s.changes != nil {
		return s.verifyChanges(ctx, spoolDir)
	}
	in, err := s.verify(ctx, spoolDir)
	if err != nil || s.Moment == nil || in.Plain == nil || in.Checks.ContentErr() != nil {
		return in, err
	}
	return s.cut(ctx, in, spoolDir)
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

// Input returns the snapshot as the input of a restore. report gets the bytes of a file; a catalog has a
// function of its own for that.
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

// HasKubernetes reports whether the snapshot is known to have data of Kubernetes. Of a file it reads only the oldest
// records. A packed one is known after [Source.Input].
func (s *Source) HasKubernetes(ctx context.Context) bool {
	if s.file != nil {
		return s.file.hasKubernetes(ctx)
	}
	return s.Backup != nil && s.Backup.Values.HasKubernetes()
}

// IsBackup reports whether the source is a backup as it is stored: not cut, and without changes of a log.
func (s *Source) IsBackup() bool { return s.Backup != nil && s.Moment == nil && s.changes == nil }

// Record stores the report of a backup, and returns the error of failed checks. Other sources have no reports.
func (s *Source) Record(ctx context.Context, r snapshot.Report) error {
	if !s.IsBackup() {
		return r.Checks.Err()
	}
	return s.Catalog.Conclude(ctx, s.Backup, r)
}
