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
	hint  string           // what to do if the disk is full

	kept     *atomicfile.File // nil if the file is not kept
	flushing sync.WaitGroup   // see flush
	flushErr [2]error         // of flush and of drain

	mu      sync.Mutex
	changed chan struct{} // closed and replaced when a reader can go on
	wanted  int64         // the smallest size for which a reader waits
	size    int64
	ended   bool
	err     error // returned to readers at the end, instead of io.EOF
}

const (
	spoolHint = "choose a spool directory with more free space"
	fileHint  = "choose a FILE in a directory with more free space"
)

// NewSpool creates an empty spool in dir; "" is the temporary directory.
func NewSpool(dir string) (*Spool, error) {
	f, err := atomicfile.Scratch(cmp.Or(dir, os.TempDir()))
	if err != nil {
		return nil, fail.WithHint(fmt.Errorf("make spool file: %w", err), spoolHint)
	}
	return newSpool(f, spoolHint), nil
}

// NewSpoolFor is [NewSpool] for about size bytes. It fails if they do not fit. On a disk with etcd's data, it also fails, then or
// in a later write, before it takes the space that etcd needs, unless it stays below a sixteenth of the free space.
func NewSpoolFor(ctx context.Context, dir string, size int64) (*Spool, error) {
	ctx, dir = diskspace.Temporary(ctx), cmp.Or(dir, os.TempDir())
	if err := diskspace.Check(ctx, dir, size, spoolHint); err != nil {
		return nil, err
	}
	s, err := NewSpool(dir)
	if err == nil {
		s.meter = diskspace.NewMeter(ctx, dir, spoolHint)
	}
	return s, err
}

// spoolInto spools into the file f in dir by a handle of its own, so that f can be
// closed while readers still follow. The file will be kept, so it is written to the disk
// at once.
func spoolInto(ctx context.Context, f *atomicfile.File, dir string) (*Spool, error) {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("duplicate file handle: %w", err)
	}
	s := newSpool(os.NewFile(uintptr(fd), f.Name()), fileHint)
	s.kept, s.meter = f, diskspace.NewMeter(ctx, dir, fileHint)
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

// hashed returns a writer that fills the empty spool with a snapshot of size bytes, and hashes it.
func (s *Spool) hashed(ctx context.Context, size int64) *dbcopy.File {
	file := dbcopy.NewFile(ctx, s.f, size, size-dbfile.DigestSize, func(size int64) { s.update(func() { s.size = size }) })
	file.Meter = s.meter
	return file
}

// missing returns how many of size bytes may still be written.
func (s *Spool) missing(size int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return 0
	}
	return max(size-s.size, 0)
}

// explain adds a hint to an error of a write to the spool. It returns other errors unchanged.
func (s *Spool) explain(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "write" {
		return fail.WithHint(fmt.Errorf("write spool: %w", err), "%s", s.hint)
	}
	return err
}

// reset empties a spool that nobody follows, so that it can be filled again.
func (s *Spool) reset() error {
	s.End(errReset)
	if err := s.flushed(); err != nil {
		return err
	}
	if err := s.f.Truncate(0); err != nil {
		return err
	}
	_, err := s.f.Seek(0, io.SeekStart)
	s.update(func() { s.size, s.ended, s.err = 0, false, nil })
	if s.kept != nil {
		s.startFlush()
	}
	return err
}

var errReset = errors.New("the spool was emptied")

// End marks the spool as complete: readers get io.EOF at its end, or err if it is not nil.
func (s *Spool) End(err error) {
	s.update(func() {
		if !s.ended {
			s.ended, s.err = true, err
		}
	})
}

func (s *Spool) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	if s.size >= s.wanted || s.ended {
		close(s.changed)
		s.changed, s.wanted = make(chan struct{}), math.MaxInt64
	}
}

// ReadAt implements [io.ReaderAt].
func (s *Spool) ReadAt(p []byte, off int64) (int, error) { return s.f.ReadAt(p, off) }

// SyscallConn implements [syscall.Conn], so that the kernel can copy from the spool.
func (s *Spool) SyscallConn() (syscall.RawConn, error) { return s.f.SyscallConn() }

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

// wait waits until the spool has size bytes. If it ends before, wait returns io.EOF or the
// error of End.
func (s *Spool) wait(ctx context.Context, size int64) error {
	for {
		s.mu.Lock()
		have, ended, err, changed := s.size, s.ended, s.err, s.changed
		s.wanted = min(s.wanted, size)
		s.mu.Unlock()
		switch {
		case ended && err != nil:
			return err // the rest must not look like a complete snapshot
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
	n, err := f.spool.f.ReadAt(p[:min(int64(len(p)), f.spool.Size()-f.off)], f.off)
	f.off += int64(n)
	return n, err
}
