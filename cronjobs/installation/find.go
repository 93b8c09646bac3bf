package installation

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// ErrOutdated means that restoring an installation would bring back an encryption key that may have been retired.
var ErrOutdated = errors.New("it may be outdated, because it lists a recipient that the newest backup is not encrypted to")

// Found is the result of [Find].
type Found struct {
	*Installation // nil if Find fails or finds nothing

	// From is the backup that contains the installation, or nil if no backup contains an installation.
	From *snapshot.Backup

	// Missing lists the fingerprints of public keys that the newest backup is encrypted to, but that the saved configuration
	// does not name.
	Missing []string
}

// Find decrypts the newest installation in the given backups. The backups must be encrypted, belong to one cluster, and
// be sorted oldest first. If identities lacks the recovery key, the error is [seal.ErrNoIdentity].
func Find(backups []*snapshot.Backup, identities *seal.Identities) (Found, error) {
	for _, b := range slices.Backward(backups) {
		if len(b.Installation) == 0 {
			continue
		}

		in, err := open(b.Manifest, identities)
		if err != nil {
			return Found{From: b}, err
		}

		missing, err := in.missingRecipients(backups[len(backups)-1].Encryption.Recipients)
		if err != nil {
			return Found{From: b}, fmt.Errorf("the installation (saved configuration and secrets) in backup %s: %w", b.ID, err)
		}
		return Found{in, b, missing}, nil
	}

	return Found{}, nil
}

// missingRecipients compares the recipients (public keys) in the saved configuration with newest, the fingerprints of the keys
// that the newest backup is encrypted to. It returns the fingerprints that only the backup has. If the configuration has a key
// that the backup lacks, it returns [ErrOutdated].
func (in *Installation) missingRecipients(newest []string) (missing []string, _ error) {
	var own seal.Recipients
	for _, recipient := range in.Recipients() {
		if err := own.Add(recipient); err != nil {
			return nil, fail.As(fail.ErrVerification, err)
		}
		if !slices.Contains(newest, own.Fingerprints()[own.Len()-1]) {
			return nil, fmt.Errorf("%w: %s", ErrOutdated, recipient)
		}
	}

	isOwn := func(key string) bool { return slices.Contains(own.Fingerprints(), key) }
	return slices.DeleteFunc(slices.Clone(newest), isOwn), nil
}
