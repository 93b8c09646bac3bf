package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// OldFile is a snapshot that [Save] has kept beside the file that replaced it, because it may be the only copy of its data.
type OldFile struct {
	Path     string
	Revision int64 // higher than that of the new snapshot; 0 if Err is set
	Err      error // why the revision cannot be read
}

// replaceFile commits the output file. It keeps the old file if that has a higher revision, as it does after etcd has lost
// its data, or if its revision cannot be read.
func (s *save) replaceFile(ctx context.Context) (err error) {
	var old OldFile
	// The revision takes only a few pages to read. An interruption must not make the file look damaged.
	old.Revision, old.Err = revisionOfFile(context.WithoutCancel(ctx), s.File)

	switch {
	case old.Err != nil:
		old.Path, err = s.file.CommitKeeping(".unreadable")
	case old.Revision > s.verified.Report.CurrentRevision():
		old.Path, err = s.file.CommitKeeping(fmt.Sprintf(".rev%d", old.Revision))
	default:
		return s.file.Commit()
	}

	if old.Path != "" {
		s.oldFile = &old
	}
	return err
}

// revisionOfFile returns the revision of a db file without verifying it. It returns 0 if the file is missing or is not a db.
func revisionOfFile(ctx context.Context, name string) (int64, error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	db, err := dbfile.Open(f, info.Size())
	if errors.Is(err, dbfile.ErrCorrupt) && !dbfile.HasMetaPage(f, info.Size()) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}

	last, err := db.LastRevision(ctx)
	if err != nil {
		return 0, err
	}
	content, err := db.Content(ctx)
	if err != nil {
		return 0, err
	}
	return (&dbfile.Report{Content: *content, Revision: last}).CurrentRevision(), nil
}
