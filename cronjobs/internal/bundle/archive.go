package bundle

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/etcdha/etcdha/storage"
)

const (
	nameFormat = "20060102T150405Z.tar.zst"

	// maxArchive is the maximum unpacked size of a bundle, in bytes. It is enough for 100,000 backups.
	maxArchive = 1 << 30

	// window is the zstd window size, in bytes.
	window = 1 << 20
)

func (s *Store) dir() string { return s.cluster + "/jobs/bundle/" }

// Bundles lists the cluster's bundles, oldest first by their modification time in the store.
func (s *Store) Bundles(ctx context.Context) (all []storage.Object, _ error) {
	for o, err := range s.Store.List(ctx, s.dir()) {
		if err != nil {
			return nil, err
		}
		if _, err := time.Parse(nameFormat, strings.TrimPrefix(o.Key, s.dir())); err == nil {
			all = append(all, o)
		}
	}

	slices.SortStableFunc(all, func(a, b storage.Object) int { return a.Modified.Compare(b.Modified) })
	return all, nil
}

// IsOutdated reports whether a new bundle should be written, because at least [Worthwhile] records are newer than the
// newest bundle.
func (s *Store) IsOutdated(bundles []storage.Object) bool {
	newer := s.records(func(r *record) bool { return len(bundles) == 0 || r.Modified.After(bundles[len(bundles)-1].Modified) })
	return len(newer) >= Worthwhile
}

// records returns the records for which wanted is true. They are sorted by key, because this order compresses best.
func (s *Store) records(wanted func(*record) bool) (all []record) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, backup := range s.backups {
		for _, r := range backup {
			if wanted(r) {
				all = append(all, *r)
			}
		}
	}

	slices.SortFunc(all, func(a, b record) int { return strings.Compare(a.Key, b.Key) })
	return all
}

// Load fills the cache from the newest bundle, if any. After an error, the Store remains usable with the records loaded so far.
func (s *Store) Load(ctx context.Context) error {
	all, err := s.Bundles(ctx)
	if len(all) == 0 {
		return err
	}

	key := all[len(all)-1].Key
	packed, err := s.Store.Open(ctx, key)
	if err != nil {
		return err
	}
	defer packed.Close()

	if err := s.unpack(packed); err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	return nil
}

// unpack caches the records of a bundle. It skips a record if the store lists a different size or modification time,
// or does not list the record at all.
func (s *Store) unpack(packed io.Reader) error {
	plain, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
	if err != nil {
		return err
	}
	defer plain.Close()

	archive := tar.NewReader(io.LimitReader(plain, maxArchive))
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		r, isListed := s.lookup(h.Name)
		if !isListed || r.Size != h.Size || r.Modified.Unix() != h.ModTime.Unix() {
			continue
		}

		r.content = make([]byte, r.Size)
		if _, err := io.ReadFull(archive, r.content); err != nil {
			return err
		}
		s.update(r)
	}
}

// Save writes a new bundle that contains every record that was read through [Store.Open]. It returns [storage.ErrExist]
// if another bundle was written in the same second.
func (s *Store) Save(ctx context.Context, now time.Time) error {
	var packed bytes.Buffer
	plain, err := zstd.NewWriter(&packed, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		return err
	}

	archive := tar.NewWriter(plain)
	for _, r := range s.records(func(r *record) bool { return r.wasRead }) {
		h := &tar.Header{Name: r.Key, Mode: 0o600, Size: int64(len(r.content)), ModTime: r.Modified.Truncate(time.Second)}
		if err := archive.WriteHeader(h); err != nil {
			return err
		}
		if _, err := archive.Write(r.content); err != nil {
			return err
		}
	}
	if err := errors.Join(archive.Close(), plain.Close()); err != nil {
		return err
	}

	return s.Put(ctx, s.dir()+now.UTC().Format(nameFormat), lasting{&packed})
}

// lasting marks an upload as [storage.Lasting], which means that the store must not remove the object again once it exists. A
// bundle (the cache of backup metadata) needs this, because other processes may use it immediately. The mark also keeps the
// bundle out of cold storage classes.
type lasting struct{ io.Reader }

// Lasting implements [storage.Lasting].
func (lasting) Lasting() {}
