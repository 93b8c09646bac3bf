package capture

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// ownKey returns the public key that verifies this capture's segments, or nil if the capture does not sign them.
func (c *capture) ownKey() []ed25519.PublicKey {
	if c.SignKey == nil {
		return nil
	}
	return []ed25519.PublicKey{c.SignKey.Public().(ed25519.PublicKey)}
}

// checkProtection returns an error if the store takes no unencrypted changes, and the log would be unencrypted. It logs a warning
// if the newest backup is signed, but the log would not be.
func (c *capture) checkProtection(ctx context.Context) error {
	if c.status.Revision > 0 {
		return nil
	}
	if err := c.Catalog.CheckPlain(ctx, c.Seal); err != nil || c.SignKey != nil {
		return err
	}

	listed, err := c.Catalog.Index(ctx)
	if c.Catalog.IsNewestSigned(listed) && c.status.Err == nil {
		c.Log.Warn("the backups are signed, but the captured changes are not, so a restore with --verify-key will refuse the changes",
			"hint", "use the same signing key as for the backups")
	}
	return err
}

// checkKeys returns a *backupNeeded if the base backup, or the changes stored after it, use other encryption or signing
// keys than this capture. A restore needs that backup and all later changes. So whoever has only the keys for this
// capture's new segments must be able to read the backup and the earlier changes, too.
func (c *capture) checkKeys(ctx context.Context, base *snapshot.Backup, index *changelog.Index) error {
	signed, err := c.hasSigned(ctx, base)
	switch {
	case err != nil:
		return err
	case !signed || !c.sharesRecipients(base):
		return &backupNeeded{reason: "the newest backup and the capture use different encryption or signing keys"}
	case index.End.Last <= base.Period().Last:
		return nil
	}

	_, unsigned := index.Spans[len(index.Spans)-1].Signed(base.Period().Last)
	if keys := index.End.Keys; unsigned != nil || keys != "" && keys != changelog.KeysOf(c.Seal, c.SignKey) {
		return &backupNeeded{reason: "the changes stored after the newest backup use other encryption or signing keys than this capture"}
	}

	return nil
}

// sharesRecipients reports whether every recipient of the capture can also decrypt b.
func (c *capture) sharesRecipients(b *snapshot.Backup) bool {
	if b.Encryption == nil || c.Seal.Recipients == nil {
		return true
	}

	for _, key := range c.Seal.Recipients.Fingerprints() {
		if !slices.Contains(b.Encryption.Recipients, key) {
			return false
		}
	}
	return true
}

// hasSigned reports whether b is signed with the capture's signing key. It returns true if the capture has no signing key.
func (c *capture) hasSigned(ctx context.Context, b *snapshot.Backup) (bool, error) {
	if c.SignKey == nil {
		return true, nil
	}

	own := c.catalogOf(b.Cluster.Lineage)
	own.VerifyKeys = c.ownKey()
	_, err := own.Resolve(ctx, b.ID, nil)
	if errors.Is(err, fail.ErrVerification) || errors.Is(err, fail.ErrUsage) { // ErrUsage means that b was just pruned
		return false, nil
	}
	return err == nil, err
}
