package snapshot

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// CopyOptions are the options of [Catalog.Copy].
type CopyOptions struct {
	// Recipients are the public keys to which the copy is encrypted. If nil, the backup is copied unchanged.
	// Re-encrypting a backup that has other recipients requires a matching key in [Catalog.Identities].
	Recipients *seal.Recipients

	// AllowsPlain lets every store take the copy of an unencrypted backup; see [Catalog.CheckPlain].
	AllowsPlain bool

	// SignKey signs the manifest of the copy if a signed backup is encrypted. Encrypting changes the manifest, so the original
	// signature cannot be reused. The original signature is verified before the new manifest is signed.
	SignKey ed25519.PrivateKey
}

// needsEncryption reports whether b must be encrypted or re-encrypted to match o.Recipients.
func (o *CopyOptions) needsEncryption(b *Backup) bool {
	if o.Recipients == nil || b.Encryption == nil {
		return o.Recipients != nil
	}

	current := slices.Sorted(slices.Values(b.Encryption.Recipients))
	requested := slices.Sorted(slices.Values(o.Recipients.Fingerprints()))
	return !slices.Equal(current, requested)
}

// copyEncrypted copies a backup and encrypts it to o.Recipients. The copy has the same id, snapshot and records, but a
// new manifest.
func (c *Catalog) copyEncrypted(ctx context.Context, b *Backup, to *Catalog, manifest []byte, o CopyOptions) (out Copied, err error) {
	if !c.CanOpen(b) {
		return out, fmt.Errorf("cannot re-encrypt the backup to different recipients: %w", withIdentityHint(b, seal.ErrNoIdentity))
	}
	key, err := c.keyForCopy(ctx, b, manifest, o.SignKey)
	if err != nil {
		return out, err
	}

	m := *b.Manifest
	m.Encryption = &Encryption{Format: encryptionFormat, Recipients: o.Recipients.Fingerprints()}
	m.Files = nil

	// Leave the daemon's configuration and secrets out of the copy. They are encrypted to the old recovery key, and are not
	// re-encrypted.
	m.Installation = nil
	copied := &Backup{Manifest: &m, prefix: b.prefix}

	if err := c.encryptData(ctx, b, to, copied, o.Recipients); err != nil {
		return out, err
	}
	out.Data = true

	err = c.encryptFiles(ctx, b, to, copied, o.Recipients)
	if err == nil {
		out.Added, out.Damaged, err = c.copyRecords(ctx, b, to)
	}
	if err != nil {
		to.discard(ctx, copied)
		return out, err
	}

	return out, to.commit(ctx, copied, key)
}

// removePlain deletes unencrypted data that an interrupted copy has left in the directory of an encrypted backup. A
// prune would delete this data only together with the backup.
func (c *Catalog) removePlain(ctx context.Context, b *Backup) error {
	for o, err := range c.Store.List(ctx, path.Join(b.prefix, dataStem)) {
		if err != nil {
			return err
		}
		if strings.HasSuffix(o.Key, ".age") {
			continue
		}

		if err := c.Store.Delete(ctx, o.Key); err != nil {
			return fail.WithHint(fmt.Errorf("cannot delete the unencrypted data left by an interrupted copy: %w", err),
				"in %s, delete %s", c.Store, o.Key)
		}
	}

	return nil
}

// keyForCopy verifies the signature of the original backup, and returns the key with which to sign the copy's manifest. If
// the original is unsigned, it returns nil and the copy stays unsigned: a signature vouches for a backup, and only the
// backup's creator can do that.
func (c *Catalog) keyForCopy(ctx context.Context, b *Backup, manifest []byte, key ed25519.PrivateKey) (ed25519.PrivateKey, error) {
	signature, err := c.readSmall(ctx, path.Join(b.prefix, signatureName))
	switch {
	case errors.Is(err, storage.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case key == nil:
		return nil, fail.WithHint(fail.Usagef("the backup is signed, so a newly encrypted copy needs a new signature"), "give --sign-key")
	}

	keys := c.VerifyKeys
	if len(keys) == 0 {
		keys = []ed25519.PublicKey{key.Public().(ed25519.PublicKey)}
	}
	if err := checkSignature(keys, manifest, signature); err != nil {
		return nil, fail.ReplaceHint(err, "pass the signer's public key with --verify-key")
	}
	return key, nil
}

// encryptData writes an encrypted copy of the data object to the destination and reads it back.
func (c *Catalog) encryptData(ctx context.Context, b *Backup, to *Catalog, copied *Backup, recipients *seal.Recipients) error {
	stored, err := c.openChecked(ctx, b)
	if err != nil {
		return err
	}
	defer stored.Close()

	reader, err := c.encrypt(ctx, b, stored, b.Stored.Size, recipients)
	if err != nil {
		return err
	}
	defer reader.Close()

	sealed := &sealedReader{Reader: reader}
	copied.Stored = StoredObject{Name: dataName(copied.format())}
	err = to.Store.Put(ctx, path.Join(copied.prefix, copied.Stored.Name), sealed)
	switch {
	case errors.Is(err, storage.ErrExist):
		// An earlier attempt has left this object behind. The object cannot be checked and reused, because encrypting the
		// same data again yields different bytes.
		return to.withLeftoverHint(err)
	case errors.Is(err, seal.ErrNoIdentity):
		return withIdentityHint(b, err)
	case err != nil:
		return err
	}

	copied.Stored.Sum = sealed.Sum()
	if !sealed.ended {
		err = errPutEarly
	} else if _, err = to.readBack(ctx, copied, newPlainCheck(copied.DB)); err != nil {
		err = fmt.Errorf("read back: %w", err)
	}
	if err != nil {
		to.discard(ctx, copied)
	}
	return err
}

// encrypt returns a reader that encrypts a stored object of b to recipients. It first decrypts the object if necessary,
// and leaves the compression unchanged.
func (c *Catalog) encrypt(ctx context.Context, b *Backup, stored io.Reader, size int64, recipients *seal.Recipients) (*seal.Reader, error) {
	opened, err := seal.Open(stored, seal.Format{Compression: seal.None, Encrypted: b.Encryption != nil}, c.Identities)
	if err != nil {
		return nil, err
	}
	return seal.NewReader(ctx, opened, size, seal.Options{Compression: seal.None, Recipients: recipients})
}

// encryptFiles writes a re-encrypted copy of the backup's host files, if any, to the destination.
func (c *Catalog) encryptFiles(ctx context.Context, b *Backup, to *Catalog, copied *Backup, recipients *seal.Recipients) error {
	if b.Files == nil {
		return nil
	}

	stored, err := c.readFiles(ctx, b)
	if err != nil {
		return err
	}

	reader, err := c.encrypt(ctx, b, bytes.NewReader(stored), b.Files.Size, recipients)
	if err != nil {
		return err
	}
	defer reader.Close()
	sealed, err := io.ReadAll(reader)
	if err != nil {
		return err
	}

	copied.Files = new(*b.Files)
	copied.Files.Sum = reader.Sum()
	return to.putAndCheck(ctx, path.Join(copied.prefix, filesName), sealed)
}

// discard tries to delete the encrypted objects of a failed copy. Objects that remain block the next copy until a prune removes
// them, at least a day later.
func (c *Catalog) discard(ctx context.Context, copied *Backup) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()

	_ = c.Store.Delete(ctx, path.Join(copied.prefix, copied.Stored.Name))
	if copied.Files != nil {
		_ = c.Store.Delete(ctx, path.Join(copied.prefix, copied.Files.Name))
	}
}
