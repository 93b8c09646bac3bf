package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/foreign"
	"github.com/etcdha/etcdha/storage/seal"
)

// file is a file with a snapshot, which another tool may have packed.
type file struct {
	name       string
	download   *snapshot.Spool // the content of an object in a bucket; nil for a file of this host
	packed     bool
	identities *seal.Identities // for a packed one
	kubernetes finder           // sees a packed one when it is unpacked
}

// FromFile returns the source of a file. It calls identities only if the file is packed, because a private
// key may have a passphrase.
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

	if s.packed, err = foreign.IsPacked(f.content); err != nil {
		return nil, err
	}
	if s.packed {
		if s.identities, err = identities(); err != nil {
			return nil, err
		}
	}
	return &Source{Name: s.name, file: s, now: now}, nil
}

// IsObject reports whether the source was downloaded from the URL in its name.
func (s *Source) IsObject() bool { return s.file != nil && s.file.download != nil }

// CopyHint says how to get an object as a file, for a program that cannot read a bucket.
func CopyHint(url string) string {
	return "first copy the object to this host: etcdha snapshot get " + text.Quote(url) + " FILE"
}

// openFile is a file as it is stored, packed or not.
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

// size returns the size of the unpacked snapshot in bytes. It unpacks a packed one, which
// also checks that it is complete before anything is written.
func (s *file) size(ctx context.Context) (int64, error) {
	if s.packed {
		var size int64
		err := s.write(ctx, &s.kubernetes, 0, func(done, _ int64) { size = done })
		return size, s.withCopyHint(err)
	}

	f, err := s.open()
	if err != nil {
		return 0, err
	}
	defer f.close()

	_, err = dbfile.Open(f.content, f.size) // detects other files and truncated ones at once
	if errors.Is(err, dbfile.ErrCorrupt) {
		err = fail.As(fail.ErrVerification, err)
	}
	return f.size, err
}

// withCopyHint completes the advice to unpack an object by hand.
func (s *file) withCopyHint(err error) error {
	hasAdvice := errors.Is(err, fail.ErrVerification) && fail.Hint(err) != ""
	if s.download == nil || !hasAdvice {
		return err
	}
	return fail.ReplaceHint(err, "%s\n%s", CopyHint(s.name), fail.Hint(err))
}

// kubernetesPrefix begins the keys of kube-apiserver by default.
var kubernetesPrefix = []byte("/registry/")

// finder looks for the prefix in everything that is written to it.
type finder struct {
	found bool
	last  []byte // the end of what was written, in which the prefix can begin
}

func (f *finder) Write(p []byte) (int, error) {
	if f.found {
		return len(p), nil
	}
	overlap := len(kubernetesPrefix) - 1
	edge := append(f.last, p[:min(len(p), overlap)]...)
	f.found = bytes.Contains(edge, kubernetesPrefix) || bytes.Contains(p, kubernetesPrefix)
	if len(p) >= overlap {
		edge = p
	}
	f.last = bytes.Clone(edge[max(0, len(edge)-overlap):])
	return len(p), nil
}

// hasKubernetes looks for the prefix that kube-apiserver gives to its keys by default.
func (s *file) hasKubernetes(ctx context.Context) bool {
	if s.packed {
		return s.kubernetes.found
	}
	f, err := s.open()
	if err != nil {
		return false
	}
	defer f.close()
	db, err := dbfile.Open(f.content, f.size)
	if err != nil {
		return false
	}
	found, left := false, 1000
	_ = db.ForEachRecord(ctx, 0, func(r dbfile.Record) error { // the restore reports damage
		found = bytes.HasPrefix(r.Key, kubernetesPrefix)
		if left--; found || left == 0 {
			return errEnough
		}
		return nil
	})
	return found
}

// errEnough ends an iteration.
var errEnough = errors.New("enough was read")

// write writes the unpacked snapshot. size is its size in bytes, or 0 if it is not known yet.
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
	return verifyPlain(ctx, f.content, f.size, f.close, now)
}

func verifyPlain(ctx context.Context, r io.ReaderAt, size int64, closeFile func() error, now func() time.Time) (*Opened, error) {
	v, err := snapshot.Verify(ctx, r, size, now)
	if err != nil {
		return nil, errors.Join(err, closeFile())
	}
	return &Opened{Verification: v, Plain: r, Size: size, close: closeFile}, nil
}

// verifyPacked also checks that the file can be unpacked.
func (s *file) verifyPacked(ctx context.Context, spoolDir string, now func() time.Time) (*Opened, error) {
	start := now()
	size, err := s.size(ctx)
	check := snapshot.Check{Name: snapshot.RungStored, Verdict: snapshot.Match, Detail: fmt.Sprintf("unpacked to %d bytes", size), Seconds: now().Sub(start).Seconds()}
	if errors.Is(err, fail.ErrVerification) {
		check.Verdict, check.Detail, check.Hint = snapshot.Mismatch, err.Error(), fail.Hint(err)
		return &Opened{Verification: &snapshot.Verification{Checks: snapshot.Checks{check}}}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("verify %s: %w", s.name, err)
	}
	spool, err := snapshot.NewSpoolFor(ctx, spoolDir, size)
	if err != nil {
		return nil, err
	}
	if err := s.write(ctx, spool, size, nil); err != nil {
		return nil, errors.Join(err, spool.Close())
	}
	in, err := verifyPlain(ctx, spool, size, spool.Close, now)
	if err == nil {
		in.Checks = append(snapshot.Checks{check}, in.Checks...)
	}
	return in, err
}
