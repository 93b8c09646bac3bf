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

// Source is one object on a server. Its errors are those of package storage.
type Source struct {
	Key      string
	Attempts int // connections in a row that may break without a byte

	// Get requests the bytes from an offset to the one before end; end 0 is the end of the object. If etag is not nil and
	// the object has another one, the error is [ErrReplaced].
	Get func(ctx context.Context, from, end int64, etag *string) (Response, error)
	// Failed converts the error of a connection.
	Failed func(context.Context, error) error
	// Delay returns the wait after so many broken connections.
	Delay func(broken int, cause error) (time.Duration, error)
}

// ErrReplaced is the error of a read that cannot be resumed.
var ErrReplaced = fail.Verificationf("the object was replaced while it was being read")

// Response is the response to [Source.Get].
type Response struct {
	Body         io.ReadCloser
	Length       int64
	ETag         *string
	ContentRange string
	Checksum     *Checksum // of the whole object; nil if the server has none
}

// Checksum compares the bytes that are written to it with the sum that the server stores.
type Checksum struct {
	io.Writer
	Name   string
	Stored string
	Sum    func() string // of the bytes, in the form of Stored
}

// Open returns a reader of the object. If a connection breaks, it continues at the same byte of the same object. At the
// end it compares the content with the checksum that the server stores.
func (s Source) Open(ctx context.Context) (io.ReadCloser, error) {
	if err := storage.CheckKey(s.Key); err != nil {
		return nil, err
	}
	return s.open(ctx)
}

// File returns the object for a [storage.Browser].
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

// ReadRange is that of [storage.Ranger], with one request, and more if a connection breaks.
func (s Source) ReadRange(ctx context.Context, p []byte, offset int64) error {
	if err := storage.CheckKey(s.Key); err != nil {
		return err
	}
	r := &reader{Source: s, ctx: ctx, at: offset, end: offset + int64(len(p))}
	if err := r.request(); err != nil {
		return fmt.Errorf("open %s at byte %d: %w", s.Key, offset, err)
	}
	defer r.Close()
	if _, err := io.ReadFull(r, p); err != nil {
		return fmt.Errorf("read %s at byte %d: %w", s.Key, offset, err)
	}
	return nil
}

// reader is an open object, or a part of one.
type reader struct {
	Source
	ctx context.Context
	end int64 // offset behind the part; 0 for the whole object

	body     io.ReadCloser // nil before the first response
	from     int64         // offset of body in the object
	etag     *string       // detects that the object was replaced
	size     int64
	checksum *Checksum
	at       int64 // offset of the next byte

	broken int // connections that broke since the last byte
	err    error
}

func (r *reader) request() error {
	response, err := r.Get(r.ctx, r.at, r.end, r.etag)
	if err != nil {
		return err
	}
	ranged := r.at > 0 || r.end > 0
	if ranged && !strings.HasPrefix(response.ContentRange, fmt.Sprintf("bytes %d-", r.at)) {
		response.Body.Close()
		return fmt.Errorf("%w: the server did not return the requested byte range", storage.ErrUnavailable)
	}
	if r.body == nil {
		r.etag, r.size = response.ETag, r.at+response.Length
	}
	if !ranged {
		r.checksum = response.Checksum
	}
	r.body, r.from = response.Body, r.at
	return nil
}

func (r *reader) Read(p []byte) (int, error) {
	for r.err == nil && len(p) > 0 {
		n, err := r.readBody(p)
		r.at += int64(n)
		if r.checksum != nil {
			_, _ = r.checksum.Write(p[:n]) // a hash has no error
		}
		switch {
		case r.at == r.size: // an error after the last byte does not matter
			r.err = r.verify()
		case r.at > r.size:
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
	if r.at == r.size {
		return 0, io.EOF
	}
	return r.body.Read(p)
}

// verify returns io.EOF if the checksum of the whole object matches.
func (r *reader) verify() error {
	if c := r.checksum; c != nil && c.Sum() != c.Stored {
		return fail.Verificationf("read %s: its %s is %q, but was %q when it was stored", r.Key, c.Name, c.Sum(), c.Stored)
	}
	return io.EOF
}

// resume requests the rest of the object. Only connections that brought no byte
// count as retries.
func (r *reader) resume(cause error) error {
	r.body.Close()
	if r.broken++; r.at > r.from {
		r.broken = 0
	}
	if r.ctx.Err() != nil {
		return fmt.Errorf("read %s: %w", r.Key, r.ctx.Err())
	}
	if r.broken >= r.Attempts {
		return fmt.Errorf("read %s at byte %d: %w", r.Key, r.at, r.Failed(r.ctx, cause))
	}
	if err := r.pause(cause); err != nil {
		return fmt.Errorf("read %s: %w", r.Key, err)
	}
	if err := r.request(); err != nil {
		return fmt.Errorf("read %s at byte %d: %w", r.Key, r.at, err)
	}
	return nil
}

// pause waits as before any other retry.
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

// Close can be called before the end of the object.
func (r *reader) Close() error {
	r.err = fmt.Errorf("read %s: reader is closed", r.Key)
	return r.body.Close()
}
