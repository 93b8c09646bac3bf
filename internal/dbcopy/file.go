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

// File is a file that [File.Write] and [Copy] fill sequentially. A background goroutine reads the written bytes back and
// hashes them. Hashing is slower than copying, so it continues after the file is complete. The caller can use that time
// to check the file's bbolt pages.
type File struct {
	Meter *diskspace.Meter // checks the free disk space before writes; may be nil

	// Tee receives exactly the bytes that are hashed, until [File.Digest] returns. Set Tee before the first write.
	Tee io.Writer

	// OnlyTee omits the SHA-256, so that the result of [File.Digest] is meaningless. Set OnlyTee before the first write.
	OnlyTee bool

	f      *os.File
	size   int64
	onGrow func(size int64)

	written atomic.Int64
	changed chan struct{} // signals the hashing goroutine that the file may have grown
	stop    context.CancelFunc
	hashed  chan struct{} // closed when digest and err are set
	digest  [sha256.Size]byte
	err     error
}

// NewFile wraps an empty file that will receive size bytes. Only the first dbSize bytes are hashed, because the rest is
// the digest trailer. The callback receives the new file size after each write. The caller must call [File.Stop] before
// closing or truncating the file.
func NewFile(ctx context.Context, f *os.File, size, dbSize int64, onGrow func(size int64)) *File {
	ctx, stop := context.WithCancel(ctx)
	file := &File{
		Tee:     io.Discard,
		f:       f,
		size:    size,
		onGrow:  onGrow,
		changed: make(chan struct{}, 1),
		stop:    stop,
		hashed:  make(chan struct{}),
	}

	go func() {
		defer close(file.hashed)
		defer fail.Catch(&file.err)
		file.err = file.hash(ctx, dbSize)
	}()

	return file
}

// Write appends to the file. It returns a [fail.ErrVerification] if the file would exceed its expected size.
func (f *File) Write(p []byte) (int, error) {
	if int64(len(p)) > f.Missing() {
		return 0, fail.Verificationf("the snapshot is larger than its reported size")
	}

	n, err := f.Meter.Writer(f.f).Write(p)
	f.grow(int64(n))
	return n, err
}

// Missing returns the number of bytes that remain to be written.
func (f *File) Missing() int64 { return f.size - f.written.Load() }

func (f *File) grow(n int64) {
	f.onGrow(f.written.Add(n))
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

func (f *File) hash(ctx context.Context, dbSize int64) error {
	sum := sha256.New()
	buffer := make([]byte, bufferSize)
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

		to := f.Tee
		if !f.OnlyTee {
			to = io.MultiWriter(sum, f.Tee)
		}
		if err := copyThrough(buffer[:n], to, f.f, off); err != nil {
			return err
		}
		off += n
	}

	sum.Sum(f.digest[:0])
	return nil
}

// Digest waits for the hashing to finish and returns the SHA-256 of the db. The whole db must have been written.
func (f *File) Digest() ([sha256.Size]byte, error) {
	<-f.hashed
	return f.digest, f.err
}

// CheckedDigest is like [File.Digest], but also compares the digest with the trailer at the end of the complete file. A
// mismatch is a [fail.ErrVerification].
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

// Stop cancels the hashing and waits until the background goroutine has stopped reading the file.
func (f *File) Stop() {
	f.stop()
	<-f.hashed
}
