package bundle

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/etcdha/etcdha/storage"
)

// Reader reads a bundle from start to end, and holds one record at a time. After an error, it returns no more copies.
type Reader struct {
	key     string
	packed  io.ReadCloser
	plain   *zstd.Decoder
	archive *tar.Reader
	next    *tar.Header // the record at the current position of the archive
	err     error       // io.EOF at the end
}

// OpenNewest opens the last of the bundles that [List] has returned. If there is none, or if it cannot be opened, the reader has no
// copies. [Reader.Close] reports the error.
func OpenNewest(ctx context.Context, store storage.Store, bundles []storage.Object) *Reader {
	if len(bundles) == 0 {
		return &Reader{err: io.EOF}
	}

	r := &Reader{key: bundles[len(bundles)-1].Key}
	packed, err := store.Open(ctx, r.key)
	if err != nil {
		r.err = err
		return r
	}

	r.packed = packed
	r.plain, r.err = zstd.NewReader(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
	if r.err == nil {
		r.archive = tar.NewReader(io.LimitReader(r.plain, maxArchive))
		r.next, r.err = r.archive.Next()
	}
	return r
}

// Copy returns the copy of a listed object, or nil. The caller must ask for the objects in the order of their keys.
func (r *Reader) Copy(o storage.Object) []byte {
	for r.err == nil && r.next.Name < o.Key {
		r.next, r.err = r.archive.Next()
	}
	if r.err != nil || r.next.Name != o.Key {
		return nil
	}

	isSame := r.next.Size == o.Size && r.next.ModTime.Unix() == o.Modified.Unix()
	if !isSame || o.Size > MaxRecord {
		return nil
	}

	content := make([]byte, o.Size)
	if _, r.err = io.ReadFull(r.archive, content); r.err != nil {
		return nil
	}
	return content
}

// Close releases the reader. It returns the error that has ended the reading early, if any.
func (r *Reader) Close() error {
	if r.plain != nil {
		r.plain.Close()
	}
	if r.packed != nil {
		_ = r.packed.Close() // the object was only read
	}

	if r.err == nil || errors.Is(r.err, io.EOF) {
		return nil
	}
	return fmt.Errorf("read %s: %w", r.key, r.err)
}
