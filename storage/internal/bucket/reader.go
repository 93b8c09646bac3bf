package bucket

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// Source describes how to download one object from a server. Its functions return the errors defined in package storage.
type Source struct {
	Key string

	// Attempts is the number of consecutive connections that may fail without delivering any data.
	Attempts int

	// Get requests the byte range [from, end). An end of 0 means the end of the object. If etag is not nil and differs
	// from the object's ETag, Get returns [ErrReplaced].
	Get func(ctx context.Context, from, end int64, etag *string) (Response, error)

	// Failed converts a connection error into an error of package storage.
	Failed func(context.Context, error) error

	// Delay returns how long to wait before retrying, given the number of broken connections.
	Delay func(broken int, cause error) (time.Duration, error)
}

// ErrReplaced means that a read cannot be resumed because the object was replaced.
var ErrReplaced = fail.Verificationf("the object was replaced while it was being read")

// Response is the response to [Source.Get].
type Response struct {
	Body         io.ReadCloser
	Length       int64
	ETag         *string
	ContentRange string
	Checksum     *Checksum // covers the whole object; nil if the server has no checksum
}

// Checksum hashes the bytes written to it, for comparison with the checksum that the server stores.
type Checksum struct {
	io.Writer
	Name   string
	Stored string
	Sum    func() string // returns the computed checksum, in the same format as Stored
}

// Open returns a reader for the object. If a connection breaks, the reader resumes where it stopped, provided that the
// object is unchanged. At the end, the reader verifies the content against the server's checksum.
func (s Source) Open(ctx context.Context) (io.ReadCloser, error) {
	if err := storage.CheckKey(s.Key); err != nil {
		return nil, err
	}
	return s.open(ctx)
}

// File returns the object as a [storage.File], for use by a [storage.Browser].
func (s Source) File(size int64, modified time.Time) storage.File {
	return storage.File{Object: storage.Object{Key: s.Key, Size: size, Modified: modified}, Open: s.open}
}

func (s Source) open(ctx context.Context) (io.ReadCloser, error) {
	r := &reader{Source: s, ctx: ctx}
	if err := r.request(); err != nil {
		return nil, fmt.Errorf("open %s: %w", s.Key, err)
	}
	return r, nil
}

// ReadRange reads part of the object, as specified by [storage.Ranger]. It sends a single request unless the connection breaks.
func (s Source) ReadRange(ctx context.Context, p []byte, offset int64) error {
	if err := storage.CheckKey(s.Key); err != nil {
		return err
	}

	r := &reader{Source: s, ctx: ctx, offset: offset, end: offset + int64(len(p))}
	if err := r.request(); err != nil {
		return fmt.Errorf("open %s at byte %d: %w", s.Key, offset, err)
	}
	defer r.Close()

	if _, err := io.ReadFull(r, p); err != nil {
		return fmt.Errorf("read %s at byte %d: %w", s.Key, offset, err)
	}
	return nil
}

// reader downloads an object or a byte range, and resumes after broken connections.
type reader struct {
	Source
	ctx context.Context
	end int64 // exclusive end of the byte range; 0 to read the whole object

	body       io.ReadCloser // nil before the first response
	bodyOffset int64         // offset in the object at which the current response body starts
	etag       *string       // used to detect whether the object was replaced
	size       int64
	checksum   *Checksum
	offset     int64 // offset of the next byte

	broken int // number of consecutive connections that broke without delivering data
	err    error
}

func (r *reader) request() error {
	response, err := r.Get(r.ctx, r.offset, r.end, r.etag)
	if err != nil {
		return err
	}

	ranged := r.offset > 0 || r.end > 0
	if ranged && !strings.HasPrefix(response.ContentRange, fmt.Sprintf("bytes %d-", r.offset)) {
		response.Body.Close()
		return fmt.Errorf("%w: the server did not return the requested byte range", storage.ErrUnavailable)
	}

	if r.body == nil {
		r.etag = response.ETag
		r.size = r.offset + response.Length
	}
	if !ranged {
		r.checksum = response.Checksum
	}

	r.body = response.Body
	r.bodyOffset = r.offset
	return nil
}

func (r *reader) Read(p []byte) (int, error) {
	for r.err == nil && len(p) > 0 {
		n, err := r.readBody(p)
		r.offset += int64(n)
		if r.checksum != nil {
			_, _ = r.checksum.Write(p[:n]) // writing to a hash never fails
		}

		switch {
		case r.offset == r.size: // an error after the last byte does not matter
			r.err = r.verify()
		case r.offset > r.size:
			r.err = fmt.Errorf("read %s: %w: received more bytes than the server announced", r.Key, storage.ErrUnavailable)
		case err != nil:
			r.err = r.resume(err)
		}

		if n > 0 {
			return n, nil
		}
	}
	return 0, r.err
}

func (r *reader) readBody(p []byte) (int, error) {
	if r.offset == r.size {
		return 0, io.EOF
	}
	return r.body.Read(p)
}

// verify checks the object's checksum after the last byte. It returns io.EOF on success.
func (r *reader) verify() error {
	if c := r.checksum; c != nil && c.Sum() != c.Stored {
		return fail.Verificationf("read %s: its %s is %q, but was %q when it was stored", r.Key, c.Name, c.Sum(), c.Stored)
	}
	return io.EOF
}

// resume requests the rest of the object after a connection broke. Only connections that delivered no data count toward
// the retry limit.
func (r *reader) resume(cause error) error {
	r.body.Close()
	r.broken++
	if r.offset > r.bodyOffset {
		r.broken = 0
	}

	if r.ctx.Err() != nil {
		return fmt.Errorf("read %s: %w", r.Key, r.ctx.Err())
	}
	if r.broken >= r.Attempts {
		return fmt.Errorf("read %s at byte %d: %w", r.Key, r.offset, r.Failed(r.ctx, cause))
	}

	if err := r.pause(cause); err != nil {
		return fmt.Errorf("read %s: %w", r.Key, err)
	}
	if err := r.request(); err != nil {
		return fmt.Errorf("read %s at byte %d: %w", r.Key, r.offset, err)
	}
	return nil
}

// pause waits for the retry delay. It returns immediately if the last connection delivered data.
func (r *reader) pause(cause error) error {
	if r.broken == 0 {
		return nil
	}

	wait, err := r.Delay(r.broken, cause)
	if err != nil {
		return err
	}

	select {
	case <-r.ctx.Done():
		return r.ctx.Err()
	case <-time.After(wait):
		return nil
	}
}

// Close closes the response body. It may be called before the whole object has been read.
func (r *reader) Close() error {
	r.err = fmt.Errorf("read %s: reader is closed", r.Key)
	return r.body.Close()
}
