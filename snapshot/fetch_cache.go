package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// cacheSpaceFactor is the free disk space that caching a db requires, as a multiple of the db size. The cache must
// leave enough space for a restore and its temporary files.
const cacheSpaceFactor = 5

// fetchCached implements [Catalog.Fetch] when CacheDir is set. It verifies a cached file against the manifest on every read.
func (c *Catalog) fetchCached(ctx context.Context, b *Backup, w io.Writer) error {
	name := filepath.Join(c.CacheDir, b.ID+".db")
	cached, err := os.Open(name)
	if err != nil {
		return c.fetchAndCache(ctx, b, w, name)
	}
	defer cached.Close()

	if to, ok := w.(*dbcopy.File); ok {
		err = c.copyPlain(ctx, b, to, cached)
	} else {
		plain := newPlainCheck(b.DB)
		err = dbcopy.Copy(ctx, io.MultiWriter(w, plain), cached, 0, b.DB.Size+dbfile.DigestSize, c.Progress)
		if err == nil {
			err = plain.check()
		}
	}

	if errors.Is(err, fail.ErrVerification) {
		err = fail.WithHint(err, "the backup was sound when it was fetched: check the disk of this host, and repeat the command")
	}
	if err != nil {
		return fmt.Errorf("read the temporary copy %s: %w", name, err)
	}
	return nil
}

// fetchAndCache fetches b into w and, if possible, into the named cache file. It does not sync the file, because the
// cache need not survive a power cut.
func (c *Catalog) fetchAndCache(ctx context.Context, b *Backup, w io.Writer, name string) error {
	if diskspace.Check(diskspace.With(ctx, diskspace.Deferrable), c.CacheDir, cacheSpaceFactor*b.DB.Size, spoolHint) != nil {
		return c.fetchStored(ctx, b, w)
	}

	f, err := os.CreateTemp(c.CacheDir, "partial-")
	if err != nil {
		return c.fetchStored(ctx, b, w)
	}

	if err := errors.Join(c.fetchStored(ctx, b, io.MultiWriter(w, f)), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return os.Rename(f.Name(), name)
}
