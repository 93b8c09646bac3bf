package installation

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// ErrOutdated means that an installation would bring back a key that may have been retired.
var ErrOutdated = errors.New("it may be outdated, because it lists a recipient that the newest backup is not encrypted to")

// Found is the installation that counts for a cluster.
type Found struct {
	*Installation // nil with an error

	From    *snapshot.Backup // nil: no backup keeps an installation
	Missing []string         // fingerprints of the recipients that the newest backup has added
}

// Find opens the newest installation in the encrypted backups of one cluster, which are sorted oldest first. Without the recovery
// key, the error is [seal.ErrNoIdentity].
func Find(backups []*snapshot.Backup, identities *seal.Identities) (Found, error) {
	for _, b := range slices.Backward(backups) {
		if len(b.Installation) == 0 {
			continue
		}
		in, err := open(b.Manifest, identities)
		if err != nil {
			return Found{From: b}, err
		}
		missing, err := in.compare(backups[len(backups)-1].Encryption.Recipients)
		if err != nil {
			return Found{From: b}, fmt.Errorf("the installation (saved configuration and secrets) in backup %s: %w", b.ID, err)
		}
		return Found{in, b, missing}, nil
	}
	return Found{}, nil
}

// compare returns the fingerprints of the newest backup that the installation lacks.
func (in *Installation) compare(newest []string) (missing []string, _ error) {
	var own seal.Recipients
	for _, recipient := range in.Recipients() {
		if err := own.Add(recipient); err != nil {
			return nil, fail.As(fail.ErrVerification, err)
		}
		if !slices.Contains(newest, own.Fingerprints()[own.Len()-1]) {
			return nil, fmt.Errorf("%w: %s", ErrOutdated, recipient)
		}
	}
	return slices.DeleteFunc(slices.Clone(newest), func(key string) bool { return slices.Contains(own.Fingerprints(), key) }), nil
}
