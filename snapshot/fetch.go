package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// Fetch writes the plain snapshot of a backup to w, including the digest trailer. It verifies both the stored and the
// decoded bytes against the manifest. After an error, discard the output.
//
// Fetch returns [fail.ErrVerification] if the backup is damaged, and [seal.ErrNoIdentity] if no identity can decrypt
// it. See also [Catalog.CacheDir].
func (c *Catalog) Fetch(ctx context.Context, b *Backup, w io.Writer) error {
	if !c.CanOpen(b) {
		return fmt.Errorf("fetch backup %s: %w", b.ID, withIdentityHint(b, seal.ErrNoIdentity))
	}
	if c.CacheDir != "" && !b.isPlain() {
		return c.fetchCached(ctx, b, w)
	}
	return c.fetchStored(ctx, b, w)
}

func (c *Catalog) fetchStored(ctx context.Context, b *Backup, w io.Writer) error {
	stored, err := c.openStored(ctx, b)
	if err != nil {
		return err
	}
	defer stored.Close()

	if to, ok := w.(*dbcopy.File); ok {
		if from := stored.plainFile(b); from != nil {
			return c.copyPlain(ctx, b, to, from)
		}
	}
	return c.decode(ctx, b, stored, w, newPlainCheck(b.DB))
}

// A snapshotCheck verifies the plain snapshot that was written to it.
type snapshotCheck interface {
	io.Writer
	check() error
}

// decode decrypts and decompresses a stored object into w. It verifies the stored bytes against the manifest, and the
// decoded bytes with the given snapshotCheck.
func (c *Catalog) decode(ctx context.Context, b *Backup, stored io.Reader, w io.Writer, plain snapshotCheck) error {
	opened, err := seal.Open(stored, b.format(), c.Identities)
	if err != nil {
		return fmt.Errorf("fetch backup %s: %w", b.ID, err)
	}
	defer opened.Close()

	size := b.DB.Size + dbfile.DigestSize
	r := progress.Reader(ctx, opened, size, c.Progress)
	copyErr := copyAhead(io.MultiWriter(w, plain), io.LimitReader(r, size+1)) // the extra byte detects oversized data
	noIdentity := errors.Is(copyErr, seal.ErrNoIdentity)
	if copyErr != nil && !noIdentity && !errors.Is(copyErr, seal.ErrDamaged) {
		return fmt.Errorf("fetch backup %s: %w", b.ID, copyErr)
	}

	// Check the stored bytes even if no identity could decrypt them. A damaged header causes the same error as a wrong key.
	sum, err := opened.Sum()
	if err != nil {
		return fmt.Errorf("fetch backup %s: %w", b.ID, err)
	}
	if err := checkStored(b, sum); err != nil {
		return err
	}

	if noIdentity {
		return fmt.Errorf("fetch backup %s: %w", b.ID, withIdentityHint(b, copyErr))
	}
	if copyErr != nil {
		return fail.As(fail.ErrVerification, fmt.Errorf("backup %s: %w", b.ID, copyErr))
	}
	if err := plain.check(); err != nil {
		return fmt.Errorf("backup %s: %w", b.ID, err)
	}
	return nil
}

// copyPlain implements Fetch for a file that is neither compressed nor encrypted. It does not hash the object as a
// whole, because the checks of size, digest and trailer already cover every byte.
func (c *Catalog) copyPlain(ctx context.Context, b *Backup, to *dbcopy.File, from *os.File) error {
	if err := dbcopy.Copy(ctx, to, from, 0, b.DB.Size+dbfile.DigestSize, c.Progress); err != nil {
		return fmt.Errorf("fetch backup %s: %w", b.ID, err)
	}

	digest, err := to.CheckedDigest()
	if err == nil {
		err = checkDigest(digest[:], b.DB)
	}
	if err != nil {
		return fmt.Errorf("backup %s: %w", b.ID, err)
	}
	return nil
}

// fetchToSpool fetches the plain snapshot of b into an empty spool.
func (c *Catalog) fetchToSpool(ctx context.Context, b *Backup, spool *Spool) error {
	if !b.isPlain() {
		return c.Fetch(ctx, b, spool)
	}

	file := spool.hashingWriter(ctx, b.Stored.Size)
	defer file.Stop()
	return spool.explain(c.Fetch(ctx, b, file))
}

// withIdentityHint adds a hint to err that lists the fingerprints of the keys that can decrypt b.
func withIdentityHint(b *Backup, err error) error {
	if b.Encryption == nil {
		return err
	}
	return fail.WithHint(err, "give an identity (private key) whose public key has one of these fingerprints: %s\n"+
		"to print the fingerprint of an age key: %s\n"+
		"to print the fingerprint of an ssh key: %s",
		strings.Join(b.Encryption.Recipients, ", "),
		advice.Command(`age-keygen -y FILE | tr -d '\n' | openssl sha256 -binary | base64`),
		advice.Command("ssh-keygen -lf FILE"))
}

// CheckStored verifies the stored object of a backup against the manifest. It needs no identity. It returns
// [fail.ErrVerification] if the object is damaged.
func (c *Catalog) CheckStored(ctx context.Context, b *Backup) error {
	stored, err := c.openStored(ctx, b)
	if err != nil {
		return err
	}
	defer stored.Close()

	meter := seal.NewMeter()
	if _, err := io.Copy(meter, progress.Reader(ctx, stored, b.Stored.Size, c.Progress)); err != nil {
		return fmt.Errorf("read backup %s: %w", b.ID, err)
	}
	return checkStored(b, meter.Sum())
}

// CheckReadable returns an error unless the store delivers the manifest and the data of a backup right now. A store can list
// objects that it refuses to deliver. CheckReadable reads only the first byte of the data, so it finds no damage.
func (c *Catalog) CheckReadable(ctx context.Context, b *Backup) error {
	if _, _, err := c.readManifest(ctx, b.prefix); err != nil {
		return err
	}
	return c.readFirstByte(ctx, path.Join(b.prefix, b.Stored.Name))
}

// readFirstByte reads one byte of an object. It prefers a ranged read, because Open starts a download that the provider bills for.
func (c *Catalog) readFirstByte(ctx context.Context, key string) error {
	first := make([]byte, 1)
	if store, ok := c.Store.(storage.Ranger); ok {
		if err := store.ReadRange(ctx, key, first, 0); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}

	data, err := c.Store.Open(ctx, key)
	if err != nil {
		return err
	}
	defer data.Close()

	_, err = io.ReadFull(data, first)
	return err
}

// CanOpen reports whether the backup is unencrypted or the catalog has identities to try on it.
func (c *Catalog) CanOpen(b *Backup) bool { return b.Encryption == nil || c.Identities != nil }

// Decrypts reports whether one of the identities decrypts a backup. It reads only the beginning of the stored object.
func (c *Catalog) Decrypts(ctx context.Context, b *Backup) (bool, error) {
	stored, err := c.openStored(ctx, b)
	if err != nil {
		return false, err
	}
	defer stored.Close()

	opened, err := seal.Open(stored, b.format(), c.Identities)
	if err != nil {
		return false, err
	}
	defer opened.Close()

	_, err = io.ReadFull(opened, make([]byte, 1))
	if errors.Is(err, seal.ErrNoIdentity) {
		return false, nil
	}
	return err == nil, err
}

// storedReader reads the data object of a backup.
type storedReader struct {
	io.Reader
	io.Closer // the value that Store.Open returned
}

// plainFile returns the underlying file if the object is a local, plain snapshot of the expected size. Otherwise it returns nil.
func (s *storedReader) plainFile(b *Backup) *os.File {
	f, ok := s.Closer.(*os.File)
	if !ok || !b.isPlain() {
		return nil
	}
	if fi, err := f.Stat(); err != nil || fi.Size() != b.Stored.Size {
		return nil
	}
	return f
}

func (c *Catalog) openStored(ctx context.Context, b *Backup) (*storedReader, error) {
	stored, err := c.Store.Open(ctx, path.Join(b.prefix, b.Stored.Name))
	if errors.Is(err, storage.ErrNotExist) {
		return nil, fail.Verificationf("backup %s has a manifest but no data", b.ID)
	}
	if err != nil {
		return nil, err
	}

	return &storedReader{io.LimitReader(stored, b.Stored.Size+1), stored}, nil // the extra byte detects an oversized object
}

func checkStored(b *Backup, got seal.Sum) error {
	if got == b.Stored.Sum {
		return nil
	}
	if got.Size > b.Stored.Size { // the real size is unknown, because only one extra byte was read
		return fail.Verificationf("backup %s: the stored data is larger than the manifest says (%d bytes)", b.ID, b.Stored.Size)
	}
	return fail.Verificationf("backup %s: the stored data is %d bytes with SHA-256 %.16s…, but the manifest says %d bytes with %.16s…",
		b.ID, got.Size, got.SHA256, b.Stored.Size, b.Stored.SHA256)
}
