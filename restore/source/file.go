package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/foreign"
	"github.com/etcdha/etcdha/storage/seal"
)

// file is a snapshot file. The file is packed if another tool has compressed, archived or encrypted the snapshot.
type file struct {
	name       string
	download   *snapshot.Spool // the content of an object from a bucket, or nil for a local file
	packed     bool
	identities *seal.Identities // the keys that decrypt a packed file
}

// FromFile returns a Source for a snapshot file. It calls identities only if the file is packed, because loading a private
// key may prompt for a passphrase.
func FromFile(name string, identities func() (*seal.Identities, error), now func() time.Time) (*Source, error) {
	return fromFile(&file{name: name}, identities, now)
}

// FromObject is [FromFile] for an object that was downloaded from a URL. The spool must stay open while the source is used.
func FromObject(url string, download *snapshot.Spool, identities func() (*seal.Identities, error), now func() time.Time) (*Source, error) {
	return fromFile(&file{name: url, download: download}, identities, now)
}

func fromFile(s *file, identities func() (*seal.Identities, error), now func() time.Time) (*Source, error) {
	f, err := s.open()
	if err != nil {
		return nil, err
	}
	defer f.close()

	s.packed, err = foreign.IsPacked(f.content)
	if err != nil {
		return nil, err
	}
	if s.packed {
		s.identities, err = identities()
		if err != nil {
			return nil, err
		}
	}
	return &Source{Name: s.name, file: s, now: now}, nil
}

// IsObject reports whether the source was downloaded from a bucket. If so, s.Name is the URL of the object.
func (s *Source) IsObject() bool { return s.file != nil && s.file.download != nil }

// CopyHint tells the user how to download an object to a file, for use with a program that cannot read from a bucket.
func CopyHint(url string) advice.Hint {
	return advice.Hintf("first copy the object to this host: %s", advice.Commandf("etcdha snapshot get %s FILE", text.Quote(url)))
}

// openFile gives access to the raw bytes of a snapshot file, without unpacking them.
type openFile struct {
	content io.ReaderAt
	size    int64
	close   func() error
}

func (s *file) open() (openFile, error) {
	if s.download != nil {
		return openFile{content: s.download, size: s.download.Size(), close: func() error { return nil }}, nil
	}

	f, err := os.Open(s.name)
	if err != nil {
		return openFile{}, err
	}
	fi, err := f.Stat()
	if err != nil {
		return openFile{}, errors.Join(err, f.Close())
	}
	return openFile{content: f, size: fi.Size(), close: f.Close}, nil
}

// size returns the size of the unpacked snapshot in bytes. It must unpack a packed file to learn the size. This also
// detects an incomplete file before anything is written.
func (s *file) size(ctx context.Context) (int64, error) {
	f, err := s.open()
	if err != nil {
		return 0, err
	}
	defer f.close()

	if err := s.checkLineEnds(f); err != nil {
		return 0, err
	}

	if s.packed {
		var size int64
		err := s.write(ctx, io.Discard, 0, func(done, _ int64) { size = done })
		return size, s.withCopyHint(err)
	}

	_, err = dbfile.Open(f.content, f.size) // fails early for a truncated file, or a file that is not a db
	if errors.Is(err, dbfile.ErrCorrupt) {
		err = fail.As(fail.ErrVerification, err)
	}
	return f.size, err
}

// checkLineEnds returns an error if a terminal has changed the file.
func (s *file) checkLineEnds(f openFile) error {
	if s.download != nil {
		return s.withCopyHint(foreign.CheckLineEnds(f.content, f.size, "FILE"))
	}
	return foreign.CheckLineEnds(f.content, f.size, s.name)
}

// withCopyHint extends the hint of err if the snapshot is an object in a bucket. The existing hint tells the user to unpack
// or repair the file, so withCopyHint puts the command that downloads the object in front of it.
func (s *file) withCopyHint(err error) error {
	hasAdvice := errors.Is(err, fail.ErrVerification) && !fail.Hint(err).IsZero()
	if s.download == nil || !hasAdvice {
		return err
	}
	return fail.ReplaceHint(err, "%s\n%s", CopyHint(s.name), fail.Hint(err))
}

// write writes the unpacked snapshot to w. size is the unpacked size in bytes, or 0 if that is not known yet.
func (s *file) write(ctx context.Context, w io.Writer, size int64, report progress.Report) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer f.close()

	if !s.packed {
		return dbcopy.Copy(ctx, w, f.content, 0, size, report)
	}
	return foreign.Unpack(ctx, f.content, f.size, s.identities, progress.Writer(ctx, w, size, report))
}

// verify runs all checks and returns the open snapshot.
func (s *file) verify(ctx context.Context, spoolDir string, now func() time.Time) (*Opened, error) {
	if s.packed {
		return s.verifyPacked(ctx, spoolDir, now)
	}

	f, err := s.open()
	if err != nil {
		return nil, err
	}
	if err := s.checkLineEnds(f); err != nil {
		_ = f.close() // the file was only read
		return s.failed(err)
	}
	return verifyUnpacked(ctx, f.content, f.size, f.close, now)
}

// failed turns a verification error into a failed check of the stored bytes. It returns any other error.
func (s *file) failed(err error) (*Opened, error) {
	if !errors.Is(err, fail.ErrVerification) {
		return nil, fmt.Errorf("verify %s: %w", s.name, err)
	}

	check := snapshot.Check{Name: snapshot.RungStored, Verdict: snapshot.Mismatch, Detail: err.Error(), Hint: fail.Hint(err)}
	return &Opened{Verification: &snapshot.Verification{Checks: snapshot.Checks{check}}}, nil
}

// verifyUnpacked verifies an unpacked snapshot. It calls closeFile if it returns an error. Otherwise [Opened.Close] calls
// closeFile.
func verifyUnpacked(ctx context.Context, r io.ReaderAt, size int64, closeFile func() error, now func() time.Time) (*Opened, error) {
	v, err := snapshot.Verify(ctx, r, size, now)
	if err != nil {
		return nil, errors.Join(err, closeFile())
	}
	return &Opened{Verification: v, Plain: r, Size: size, close: closeFile}, nil
}

// verifyPacked unpacks the file into spoolDir and verifies the snapshot. A failure to unpack is reported as a failed check.
func (s *file) verifyPacked(ctx context.Context, spoolDir string, now func() time.Time) (*Opened, error) {
	start := now()
	size, err := s.size(ctx)
	if err != nil {
		return s.failed(err)
	}
	check := snapshot.Check{
		Name:    snapshot.RungStored,
		Verdict: snapshot.Match,
		Detail:  fmt.Sprintf("unpacked to %d bytes", size),
		Seconds: now().Sub(start).Seconds(),
	}

	spool, err := snapshot.NewSpoolFor(ctx, spoolDir, size)
	if err != nil {
		return nil, err
	}
	if err := s.write(ctx, spool, size, nil); err != nil {
		return nil, errors.Join(err, spool.Close())
	}

	in, err := verifyUnpacked(ctx, spool, size, spool.Close, now)
	if err == nil {
		in.Checks = append(snapshot.Checks{check}, in.Checks...)
	}
	return in, err
}
