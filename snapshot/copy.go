package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// Copied is the result of a copy.
type Copied struct {
	Data  bool // true if the snapshot was copied, false if the destination already had it
	Added int  // number of reports and holds copied

	// Damaged describes the reports and holds that were skipped because they are damaged. The backup itself was copied.
	Damaged error
}

// Copy copies a backup into another store, byte for byte, under the same object keys. It compares the data with the manifest
// before the new object is complete, and reads the object back before it writes the manifest. After an interruption, the next
// Copy continues.
//
// If the other store has a backup with the same id and snapshot, Copy adds only missing
// reports and holds. It skips damaged records and copies the rest.
func (c *Catalog) Copy(ctx context.Context, b *Backup, to storage.Store, o CopyOptions) (Copied, error) {
	target := &Catalog{
		Store:      to,
		Cluster:    b.Cluster.Name,
		Lineage:    b.Cluster.Lineage,
		VerifyKeys: c.VerifyKeys,
		Identities: c.Identities,
		MayAct:     c.MayAct,
	}

	var out Copied
	exists := false
	reread, manifest, err := c.readManifest(ctx, b.prefix)
	if err == nil {
		// From here on, use the manifest that was just read. The destination gets that manifest, so the copied data must match
		// it.
		b = &Backup{Manifest: reread, prefix: b.prefix, reports: b.reports, holds: b.holds}
		exists, err = c.existsIn(ctx, b, target, o)
	}

	switch {
	case err != nil:
	case exists:
		out.Added, out.Damaged, err = c.copyRecords(ctx, b, target)
	case o.needsEncryption(b):
		out, err = c.copyEncrypted(ctx, b, target, manifest, o)
	default:
		out, err = c.copyUnchanged(ctx, b, target, manifest, o)
	}

	if err == nil && o.Recipients != nil {
		err = target.removePlain(ctx, b)
	}
	if err != nil {
		return out, fmt.Errorf("copy backup %s to %s: %w", b.ID, to, err)
	}
	return out, nil
}

// existsIn reports whether the destination already has the backup. The backup may be compressed or encrypted differently there.
// This can happen if one save wrote to both stores, or if an earlier copy encrypted the backup.
func (c *Catalog) existsIn(ctx context.Context, b *Backup, to *Catalog, o CopyOptions) (bool, error) {
	existing, _, err := to.readManifest(ctx, b.prefix)
	switch {
	case errors.Is(err, storage.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case existing.DB != b.DB:
		return false, fail.Verificationf("another backup with the same id exists in the destination")
	case o.needsEncryption(&Backup{Manifest: existing}):
		return false, fail.WithHint(fail.Unsafef("the backup already exists in the destination, "+
			"but is not encrypted to the requested recipients"), "copy it to another directory or prefix")
	}

	err = to.checkPresent(ctx, &Backup{Manifest: existing, prefix: b.prefix})
	hasSameFiles := b.Files != nil && existing.Files != nil && *existing.Files == *b.Files
	if err == nil && hasSameFiles {
		_, err = to.readFiles(ctx, b)
		if errors.Is(err, fail.ErrVerification) {
			err = c.copyFiles(ctx, b, to) // older etcdha versions did not copy the host files
		}
	}

	return err == nil, err
}

// copyUnchanged copies all objects of a backup, the manifest last.
func (c *Catalog) copyUnchanged(ctx context.Context, b *Backup, to *Catalog, manifest []byte, o CopyOptions) (out Copied, err error) {
	if b.Encryption == nil {
		if err := to.CheckPlain(ctx, seal.Options{AllowsPlain: o.AllowsPlain}); err != nil {
			return out, err
		}
	}

	if err := c.copyData(ctx, b, to); err != nil {
		return out, err
	}
	out.Data = true

	out.Added, out.Damaged, err = c.copyRecords(ctx, b, to)
	if err != nil {
		return out, err
	}
	return out, c.copyManifest(ctx, b, to, manifest)
}

// withLeftoverHint adds a hint to err about how to remove a leftover object that blocks a copy.
func (c *Catalog) withLeftoverHint(err error) error {
	return fail.WithHint(err,
		"this object is left over from a failed copy or save, and is not listed as a backup. For now, copy to another directory or prefix. "+
			"After a day, and once any Object Lock has expired, remove the object with: %s",
		advice.Commandf("etcdha snapshot prune --apply --store %s", text.Quote(c.Store.String())))
}

// copyData copies the data object and the host files.
func (c *Catalog) copyData(ctx context.Context, b *Backup, to *Catalog) error {
	stored, err := c.openChecked(ctx, b)
	if err != nil {
		return err
	}
	defer stored.Close()

	err = to.Store.Put(ctx, path.Join(b.prefix, b.Stored.Name), stored)
	if err != nil && !errors.Is(err, storage.ErrExist) { // an interrupted copy may have stored the object already
		return err
	}

	if err := to.CheckStored(ctx, b); err != nil {
		return to.withLeftoverHint(fmt.Errorf("read back: %w", err))
	}

	if err := c.copyFiles(ctx, b, to); err != nil {
		return fmt.Errorf("copy files: %w", err)
	}
	return nil
}

// checkPresent checks that the store lists the backup's data object with the right size. It does not read the object.
func (c *Catalog) checkPresent(ctx context.Context, b *Backup) error {
	key := path.Join(b.prefix, b.Stored.Name)
	for o, err := range c.Store.List(ctx, key) {
		if err != nil {
			return err
		}
		if o.Key == key && o.Size == b.Stored.Size {
			return nil
		}
	}

	return fail.WithHint(fail.Verificationf("the backup exists in the destination, but its data is missing or has the wrong size"),
		"remove the damaged objects by hand; to find them, run: %s",
		advice.Commandf("etcdha snapshot verify %s --store %s", b.ID, text.Quote(c.Store.String())))
}

// copyRecords copies the reports and holds that the destination lacks. It skips damaged records and describes them in damaged.
func (c *Catalog) copyRecords(ctx context.Context, b *Backup, to *Catalog) (added int, damaged, err error) {
	existing := make(map[string]bool)
	for o, err := range to.Store.List(ctx, b.prefix+"/") {
		if err != nil {
			return 0, nil, err
		}
		existing[o.Key] = true
	}

	for _, key := range slices.Concat(b.reports, b.holds) {
		if existing[key] {
			continue
		}

		data, err := c.readRecord(ctx, b, key)
		if err == nil {
			err = to.putAndCheck(ctx, key, data)
		}
		switch {
		case errors.Is(err, fail.ErrVerification), errors.Is(err, ErrNewerFormat):
			damaged = errors.Join(damaged, fmt.Errorf("not copied: %w", err))
		case err != nil:
			return added, damaged, err
		default:
			added++
		}
	}

	return added, damaged, nil
}

// copyManifest commits the copy: it writes the signature, if there is one, and then the
// manifest.
func (c *Catalog) copyManifest(ctx context.Context, b *Backup, to *Catalog, manifest []byte) error {
	signature, err := c.readSmall(ctx, path.Join(b.prefix, signatureName))
	if err != nil && !errors.Is(err, storage.ErrNotExist) {
		return err
	}

	// Verify the signature again. It was read anew for the copy, so it may differ from the signature that was verified earlier.
	if len(c.VerifyKeys) > 0 {
		if err := checkSignature(c.VerifyKeys, manifest, signature); err != nil {
			return err
		}
	}

	return to.putManifest(ctx, b, manifest, signature)
}

// checkNotSwept checks that the backup's data still exists after its manifest was written. A concurrent prune may have mistaken
// the data for an abandoned upload and removed it. In that case, checkNotSwept deletes the manifest.
//
// The prune makes the opposite check: after deleting the data, it looks for a new manifest. At least one of the two checks
// therefore detects the race; see [Catalog.removeUncommitted].
func (c *Catalog) checkNotSwept(ctx context.Context, b *Backup) error {
	err := c.readFirstByte(ctx, path.Join(b.prefix, b.Stored.Name))
	if !errors.Is(err, storage.ErrNotExist) {
		return err
	}

	return errors.Join(errSwept, c.Store.Delete(ctx, path.Join(b.prefix, manifestName)))
}

// errSwept means that a prune has removed an upload that was still in progress.
var errSwept = errors.New("a concurrent prune removed the data during the upload: try again")

// putAndCheck stores data under key. An existing object with the same content is not an error. It always reads the
// object back, because a store may acknowledge a write and still corrupt the data.
func (c *Catalog) putAndCheck(ctx context.Context, key string, data []byte) error {
	err := c.Store.Put(ctx, key, newRecordReader(data))
	if err != nil && !errors.Is(err, storage.ErrExist) {
		return err
	}
	return c.checkContent(ctx, key, data)
}

// checkContent reads an object and returns an error unless its content equals data.
func (c *Catalog) checkContent(ctx context.Context, key string, data []byte) error {
	stored, err := c.readSmall(ctx, key)
	if err == nil && !bytes.Equal(stored, data) {
		err = fail.Verificationf("object %s was read back with different content", key)
	}
	return err
}

// openChecked opens the data object of a backup. The reader verifies the data against the manifest.
func (c *Catalog) openChecked(ctx context.Context, b *Backup) (*checkedReader, error) {
	stored, err := c.openStored(ctx, b)
	if err != nil {
		return nil, err
	}
	return &checkedReader{Closer: stored, r: progress.Reader(ctx, stored, b.Stored.Size, c.Progress), b: b, meter: seal.NewMeter()}, nil
}

// checkedReader reads a data object and verifies it against the manifest. On a mismatch, it returns an error instead of
// io.EOF, so that an upload of wrong data never completes.
type checkedReader struct {
	io.Closer
	r     io.Reader
	b     *Backup
	meter *seal.Meter
}

func (c *checkedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	_, _ = c.meter.Write(p[:n]) // a hash never fails
	if errors.Is(err, io.EOF) {
		if sumErr := checkStored(c.b, c.meter.Sum()); sumErr != nil {
			err = sumErr
		}
	}
	return n, err
}

// MaxSize implements [storage.Sized].
func (c *checkedReader) MaxSize() int64 { return c.b.Stored.Size }
