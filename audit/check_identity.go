package audit

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
)

// decryption records whether somebody can decrypt an encrypted backup.
type decryption struct {
	recipients []string // fingerprints of the public keys
	keysGiven  bool     // true if the user provided private keys
	decrypted  bool     // true if this backup, or another for the same public key, was decrypted
	err        error    // error from trying the private keys
}

// checkDecryption finds out whether the newest backup can be decrypted. It returns nil if the backup is not encrypted.
//
// It tries the private keys of the catalog. If there are none, it looks for a verified backup with the same public key,
// which proves that somebody has the private key.
func checkDecryption(
	ctx context.Context, c *snapshot.Catalog, newest *snapshot.Backup, backups []*snapshot.Backup, seen []status.Backup,
) *decryption {
	if newest.Encryption == nil {
		return nil
	}

	s := &decryption{recipients: newest.Encryption.Recipients}
	if c.Identities != nil {
		s.keysGiven = true
		s.decrypted, s.err = c.Decrypts(ctx, newest)
		return s
	}

	isRecipient := func(key string) bool { return slices.Contains(s.recipients, key) }
	for i, b := range backups {
		if seen[i].Rung >= status.Verified && b.Encryption != nil && slices.ContainsFunc(b.Encryption.Recipients, isRecipient) {
			s.decrypted = true
			break
		}
	}
	return s
}

// lockedOut reports whether private keys were given, and none of them decrypts the newest backup.
func (s store) lockedOut() bool {
	keysGiven := s.decryption != nil && s.decryption.keysGiven
	return keysGiven && !s.decryption.decrypted && s.decryption.err == nil
}

func judgeIdentity(o *observation, r *Result) {
	if !o.hasBackups(r) {
		return
	}

	for _, s := range o.currentStores() {
		if s.decryption == nil || s.decryption.decrypted {
			continue
		}

		keys := strings.Join(s.decryption.recipients, ", ")
		switch {
		case s.decryption.err != nil:
			r.needs("the newest backup in %s: %v", s.URL, s.decryption.err)
		case s.lockedOut():
			r.fail(advice.Hintf("find the private key for one of these public keys, or encrypt new backups to a key that you have:\n%s",
				saveEncrypted),
				"the private keys you provided cannot decrypt the newest backup in %s: it is encrypted to %s", s.URL, keys)
		default:
			r.warn(advice.Command("etcdha snapshot verify latest --identity FILE").Hint(),
				"nobody has decrypted a backup in %s yet: the newest one is encrypted to %s", s.URL, keys)
		}
	}
}
