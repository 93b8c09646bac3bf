package dbcopy

import (
	"context"
	"crypto/sha256"
	"io"
	"os"
	"sync/atomic"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
)

// File is an empty file that is filled from its start, by [File.Write] and [Copy]. Another goroutine reads what has arrived
// and hashes it. SHA-256 is slower than a copy, so the caller can check the pages of the complete file while the hash goes on.
type File struct {
	Meter *diskspace.Meter // may be nil
	// Tee gets the very bytes that are hashed, until [File.Digest] returns. It can be set before the first write.
	Tee io.Writer

	f     *os.File
	size  int64
	grown func(size int64)

	written atomic.Int64
	changed chan struct{} // has a value if written may have changed
	stop    context.CancelFunc
	hashed  chan struct{} // closed when digest and err are set
	digest  [sha256.Size]byte
	err     error
}

// NewFile prepares f for size bytes, of which the first dbSize are hashed; the others are the digest trailer. grown is called
// with the size of the file after each change. The caller must call [File.Stop] before it closes or empties f.
func NewFile(ctx context.Context, f *os.File, size, dbSize int64, grown func(size int64)) *File {
	ctx, stop := context.WithCancel(ctx)
	file := &File{Tee: io.Discard, f: f, size: size, grown: grown, changed: make(chan struct{}, 1), stop: stop, hashed: make(chan struct{})}
	go func() {
		defer close(file.hashed)
		defer fail.Catch(&file.err)
		file.err = file.hash(ctx, dbSize)
	}()
	return file
}

// Write appends to the file. More than its size is a [fail.ErrVerification].
func (f *File) Write(p []byte) (int, error) {
	if int64(len(p)) > f.Missing() {
		return 0, fail.Verificationf("the snapshot is larger than its reported size")
	}
	n, err := f.Meter.Writer(f.f).Write(p)
	f.grow(int64(n))
	return n, err
}

// Missing returns the number of bytes that have not arrived.
func (f *File) Missing() int64 { return f.size - f.written.Load() }

func (f *File) grow(n int64) {
	f.grown(f.written.Add(n))
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

func (f *File) hash(ctx context.Context, dbSize int64) error {
	sum, buffer := sha256.New(), make([]byte, bufferSize)
	for off := int64(0); off < dbSize; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		n := min(bufferSize, dbSize-off, f.written.Load()-off)
		if n == 0 {
			select {
			case <-f.changed:
			case <-ctx.Done():
			}
			continue
		}
		if err := copyThrough(buffer[:n], io.MultiWriter(sum, f.Tee), f.f, off); err != nil {
			return err
		}
		off += n
	}
	sum.Sum(f.digest[:0])
	return nil
}

// Digest waits for the SHA-256 of the db, all of which must have arrived.
func (f *File) Digest() ([sha256.Size]byte, error) {
	<-f.hashed
	return f.digest, f.err
}

// CheckedDigest is [File.Digest] for a complete file with a trailer. If they differ, the error is a [fail.ErrVerification].
func (f *File) CheckedDigest() ([sha256.Size]byte, error) {
	digest, err := f.Digest()
	if err != nil {
		return digest, err
	}
	var trailer [sha256.Size]byte
	if _, err := f.f.ReadAt(trailer[:], f.size-sha256.Size); err != nil {
		return digest, err
	}
	if digest != trailer {
		return digest, fail.Verificationf("SHA-256 of the snapshot is %x, but its digest trailer says %x", digest, trailer)
	}
	return digest, nil
}

// Stop ends the hash, and returns when the file is no longer read.
func (f *File) Stop() {
	f.stop()
	<-f.hashed
}
