package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Spool is a file that can be read while it is written, so that a slow reader does not
// slow down the stream. The file has no name, so that it disappears with the process.
type Spool struct {
	f     *os.File
	meter *diskspace.Meter // may be nil
	hint  string           // advice for the user if the disk is full

	output   *atomicfile.File // the output file that backs the spool; nil for a temporary spool
	flushing sync.WaitGroup   // tracks the goroutines of startFlush
	flushErr [2]error         // errors of the two goroutines that run Spool.flush and Spool.drain

	zeroed atomic.Pointer[dbfile.Report] // see zeroFreePages; nil if readers get the file's own bytes

	mu      sync.Mutex
	changed chan struct{} // closed and replaced to wake waiting readers
	wanted  int64         // the smallest size for which a reader waits
	size    int64
	ended   bool
	err     error // returned to readers at the end, instead of io.EOF
}

const (
	spoolHint = "choose a spool directory with more free space"
	fileHint  = "choose a FILE in a directory with more free space"

	unwritableSpoolHint = "choose a spool directory that exists and is writable; the default is the directory in TMPDIR, or /tmp"
)

// NewSpool creates an empty spool in dir, or in the temporary directory if dir is "".
func NewSpool(dir string) (*Spool, error) {
	f, err := atomicfile.Scratch(cmp.Or(dir, os.TempDir()))
	if err != nil {
		hint := unwritableSpoolHint
		if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
			hint = spoolHint
		}
		return nil, fail.WithHint(fmt.Errorf("make spool file: %w", err), "%s", hint)
	}
	return newSpool(f, spoolHint), nil
}

// NewSpoolFor is like [NewSpool], but fails unless the disk has space for size bytes.
//
// If the disk also holds etcd's data, part of its free space is reserved for etcd. NewSpoolFor and later writes to the
// spool fail if they would need that part. A spool that is smaller than a sixteenth of the free space may use the reserved
// part.
func NewSpoolFor(ctx context.Context, dir string, size int64) (*Spool, error) {
	ctx = diskspace.Temporary(ctx)
	dir = cmp.Or(dir, os.TempDir())
	if err := diskspace.Check(ctx, dir, size, spoolHint); err != nil {
		return nil, err
	}

	s, err := NewSpool(dir)
	if err == nil {
		s.meter = diskspace.NewMeter(ctx, dir, spoolHint)
	}
	return s, err
}

// spoolInto returns a spool backed by the output file f in dir. The spool has its own descriptor, so f can be closed
// while readers are still active. The file is permanent, so it is flushed to disk as it grows.
func spoolInto(ctx context.Context, f *atomicfile.File, dir string) (*Spool, error) {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("duplicate file handle: %w", err)
	}

	s := newSpool(os.NewFile(uintptr(fd), f.Name()), fileHint)
	s.output = f
	s.meter = diskspace.NewMeter(ctx, dir, fileHint)
	s.startFlush()
	return s, nil
}

func newSpool(f *os.File, hint string) *Spool {
	return &Spool{f: f, hint: hint, changed: make(chan struct{}), wanted: math.MaxInt64}
}

// Write appends to the spool.
func (s *Spool) Write(p []byte) (int, error) {
	n, err := s.meter.Writer(s.f).Write(p)
	s.update(func() { s.size += int64(n) })
	return n, s.explain(err)
}

// hashingWriter returns a writer that fills the empty spool with a snapshot of size bytes, and hashes the snapshot.
func (s *Spool) hashingWriter(ctx context.Context, size int64) *dbcopy.File {
	file := dbcopy.NewFile(ctx, s.f, size, size-dbfile.DigestSize, func(size int64) { s.update(func() { s.size = size }) })
	file.Meter = s.meter
	return file
}

// zeroFreePages makes [Spool.ReadAt] and [Spool.Follow] return zeros for the free pages of the db in the spool. The file keeps these
// pages, because overwriting them would load the disk. The digest trailer no longer matches, so it is removed.
func (s *Spool) zeroFreePages(db *dbfile.Report) error {
	s.zeroed.Store(db)
	return s.truncate(db.TotalSize)
}

// truncate shortens the spool to size bytes.
func (s *Spool) truncate(size int64) error {
	if err := s.f.Truncate(size); err != nil {
		return err
	}

	s.update(func() { s.size = size })
	_, err := s.f.Seek(size, io.SeekStart)
	return err
}

// remaining returns how many bytes the spool needs to reach size, or 0 if the spool has ended.
func (s *Spool) remaining(size int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return 0
	}
	return max(size-s.size, 0)
}

// explain adds a hint to err if it is a write error. It returns other errors unchanged.
func (s *Spool) explain(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "write" {
		return fail.WithHint(fmt.Errorf("write spool: %w", err), "%s", s.hint)
	}
	return err
}

// reset empties the spool so that it can be filled again. The spool must have no active readers.
func (s *Spool) reset() error {
	s.End(errReset)
	if err := s.waitFlushed(); err != nil {
		return err
	}

	if err := s.truncate(0); err != nil {
		return err
	}
	s.zeroed.Store(nil)
	s.update(func() {
		s.ended = false
		s.err = nil
	})

	if s.output != nil {
		s.startFlush()
	}
	return nil
}

var errReset = errors.New("the spool was emptied")

// End marks the spool as complete: readers get io.EOF at its end, or err if it is not nil.
func (s *Spool) End(err error) {
	s.update(func() {
		if !s.ended {
			s.ended = true
			s.err = err
		}
	})
}

// update calls the given function with the lock held, and wakes the readers if they can proceed.
func (s *Spool) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	change()
	if s.size >= s.wanted || s.ended {
		close(s.changed)
		s.changed = make(chan struct{})
		s.wanted = math.MaxInt64
	}
}

// ReadAt implements [io.ReaderAt].
func (s *Spool) ReadAt(p []byte, off int64) (int, error) {
	n, err := s.f.ReadAt(p, off)
	if db := s.zeroed.Load(); db != nil {
		db.ZeroFreePages(p[:n], off)
	}
	return n, err
}

// SyscallConn implements [syscall.Conn], so that the kernel can copy from the spool.
func (s *Spool) SyscallConn() (syscall.RawConn, error) {
	if s.zeroed.Load() != nil { // the file itself still has the free pages
		return nil, errors.ErrUnsupported
	}
	return s.f.SyscallConn()
}

// Size returns the number of bytes written so far.
func (s *Spool) Size() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.size
}

// Close ends the spool and frees the file.
func (s *Spool) Close() error {
	s.End(os.ErrClosed)
	s.flushing.Wait()
	return s.f.Close()
}

// wait blocks until the spool holds size bytes. If the spool ends first, wait returns io.EOF or the error passed to End.
func (s *Spool) wait(ctx context.Context, size int64) error {
	for {
		s.mu.Lock()
		have := s.size
		ended := s.ended
		err := s.err
		changed := s.changed
		s.wanted = min(s.wanted, size)
		s.mu.Unlock()

		switch {
		case ended && err != nil:
			return err // a failed spool must not look like a complete snapshot
		case have >= size:
			return nil
		case ended:
			return io.EOF
		}

		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
	}
}

// Follow returns a reader that begins at the start of the spool and waits for more data
// until End is called or ctx is done.
func (s *Spool) Follow(ctx context.Context) io.Reader {
	return &follower{ctx: ctx, spool: s}
}

type follower struct {
	ctx   context.Context
	spool *Spool
	off   int64
}

func (f *follower) Read(p []byte) (int, error) {
	if err := f.spool.wait(f.ctx, f.off+1); err != nil {
		return 0, err
	}

	n, err := f.spool.ReadAt(p[:min(int64(len(p)), f.spool.Size()-f.off)], f.off)
	f.off += int64(n)
	return n, err
}
