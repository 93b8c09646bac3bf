package bundle

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/etcdha/etcdha/storage"
)

// Writer builds a bundle in memory. It holds only the compressed records.
type Writer struct {
	packed  bytes.Buffer
	plain   *zstd.Encoder
	archive *tar.Writer
}

// NewWriter returns a writer for an empty bundle.
func NewWriter() (*Writer, error) {
	w := new(Writer)
	plain, err := zstd.NewWriter(&w.packed, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		return nil, err
	}

	w.plain = plain
	w.archive = tar.NewWriter(plain)
	return w, nil
}

// Add adds the content of a listed object. The caller must add the objects in the order of their keys.
func (w *Writer) Add(o storage.Object, content []byte) error {
	h := &tar.Header{Name: o.Key, Mode: 0o600, Size: int64(len(content)), ModTime: o.Modified.Truncate(time.Second)}
	if err := w.archive.WriteHeader(h); err != nil {
		return err
	}

	_, err := w.archive.Write(content)
	return err
}

// Save stores the bundle. It returns [storage.ErrExist] if another bundle was written in the same second.
func (w *Writer) Save(ctx context.Context, store storage.Store, cluster string, now time.Time) error {
	if err := errors.Join(w.archive.Close(), w.plain.Close()); err != nil {
		return err
	}
	return store.Put(ctx, dir(cluster)+now.UTC().Format(nameFormat), lasting{&w.packed})
}

// lasting marks an upload as [storage.Lasting], which means that the store must not remove the object again once it exists. A
// bundle needs this, because other processes may use it immediately. The mark also keeps the bundle out of cold storage classes.
type lasting struct{ io.Reader }

// Lasting implements [storage.Lasting].
func (lasting) Lasting() {}
