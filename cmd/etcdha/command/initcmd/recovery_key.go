package initcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

var keptKeysHint = advice.Hintf(`to add this node, run this on a node that is already set up: %s
if no such node is left, pass your saved recovery key: --recovery-key FILE
if the existing keys were not created by etcdha init, write the configuration yourself: docs/daemon.md
to start over with new keys, use another name: --cluster NAME`, hostservice.JoinCommand)

// checkRecoveryKey refuses a recovery key that does not decrypt the cluster's existing backups. Otherwise, new backups
// would be encrypted to a different key than the one that the user has saved, and the user would not notice. If the key is
// right, checkRecoveryKey searches the backups for a saved copy of the daemon's configuration and secrets.
func (s *setup) checkRecoveryKey(ctx context.Context, set *settings, catalog *snapshot.Catalog, m *snapshot.Member) error {
	backups, err := encryptedBackups(ctx, catalog, m)
	if err != nil || len(backups) == 0 {
		return err
	}

	if backups, err = s.signed(ctx, set, *catalog, m, backups); err != nil {
		return err
	}
	key, err := s.readRecoveryKey(backups[len(backups)-1], set)
	if err != nil {
		return existingKeysError(err)
	}

	set.hadKeys = true
	set.kept, err = s.findKept(backups, key)
	return err
}

func existingKeysError(why error) error {
	return fail.WithHint(fail.Usagef("this cluster already has backup keys: %v", why), "%s", keptKeysHint)
}

// signed returns the backups whose signature matches --verify-key or the recovery key's file. If neither has a verify key,
// it returns all backups.
func (s *setup) signed(
	ctx context.Context, set *settings, c snapshot.Catalog, m *snapshot.Member, all []*snapshot.Backup,
) ([]*snapshot.Backup, error) {
	recovery, _ := loadKey(s.recoveryKey) // readRecoveryKey reports the error
	verifyKeys, err := s.store.Signers(recovery.verifyKeys)
	if err != nil || len(verifyKeys) == 0 {
		return all, err
	}

	set.isSigned = true
	c.VerifyKeys = verifyKeys
	signed, err := encryptedBackups(ctx, &c, m)
	if err != nil {
		return nil, err
	}
	if len(signed) > 0 {
		return signed, checkNoNewerSigner(ctx, &c, all, signed[len(signed)-1])
	}

	// A file that belongs to another cluster is the more likely mistake.
	if _, err := s.readRecoveryKey(all[len(all)-1], set); err != nil {
		return nil, existingKeysError(err)
	}
	return nil, fail.WithHint(
		fail.Usagef("no encrypted backup of cluster %s has a signature that matches --verify-key or the recovery key's file", c.Cluster),
		"anybody who can write to the store can forge such backups; if you know that they are yours, add --verify-key none")
}

// checkNoNewerSigner refuses if an unknown key has signed a backup after the newest verified one. The signing key has then probably
// been replaced, and the installation in the verified backup would bring the retired key back.
func checkNoNewerSigner(ctx context.Context, c *snapshot.Catalog, all []*snapshot.Backup, verified *snapshot.Backup) error {
	listed, err := c.Index(ctx)
	for _, b := range slices.Backward(all) {
		isSigned := slices.ContainsFunc(listed, func(l snapshot.Listing) bool { return l.ID == b.ID && l.Signed })
		if isSigned && b.Started.After(verified.Started) {
			return fail.WithHint(fail.Usagef("backup %s is signed with a key that the recovery key's file does not name", b.ID),
				"if you have replaced the signing key, pass the copy of the file that you saved after that\n"+
					"if the backup is forged: %s", advice.Commandf("etcdha snapshot delete %s --verify-key none", b.ID))
		}
	}
	return err
}

// readRecoveryKey reads the file in --recovery-key, and checks that it holds exactly the recovery key of backup b.
func (s *setup) readRecoveryKey(b *snapshot.Backup, set *settings) (*seal.Identities, error) {
	identities := new(seal.Identities)
	if !s.IsTyped("recovery-key") && !s.hasKeyFile() {
		return nil, fmt.Errorf("backup %s is encrypted", b.ID)
	}
	if err := identities.AddFile(s.recoveryKey, nil); err != nil {
		return nil, err
	}

	node, _ := loadKey(filepath.Join(filepath.Dir(s.config), set.NodeKey)) // createConfig reports the error
	switch public := identities.Recipients(); {
	case len(public) != 1:
		return nil, fmt.Errorf("%s must contain exactly one age or ssh key, without a passphrase", s.recoveryKey)
	case public[0] == node.recipient:
		return nil, fmt.Errorf("%s contains the node key, not the recovery key", s.recoveryKey)
	case !isRecipient(public[0], b):
		return nil, fmt.Errorf("the key in %s cannot decrypt backup %s; the cluster may have a newer recovery key", s.recoveryKey, b.ID)
	}
	return identities, nil
}

func isRecipient(recipient string, encrypted *snapshot.Backup) bool {
	var one seal.Recipients
	return one.Add(recipient) == nil && slices.Contains(encrypted.Encryption.Recipients, one.Fingerprints()[0])
}

// encryptedBackups returns the encrypted backups of the cluster that member m belongs to, oldest first.
func encryptedBackups(ctx context.Context, catalog *snapshot.Catalog, m *snapshot.Member) ([]*snapshot.Backup, error) {
	all, problems, err := catalog.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range problems {
		if errors.Is(p.Err, storage.ErrUnavailable) {
			return nil, p.Err
		}
	}

	own, err := catalog.Whose(ctx, m, all)
	if err != nil {
		return nil, err
	}
	isUnwanted := func(b *snapshot.Backup) bool { return b.Encryption == nil || own.IsOther(b.Cluster.Lineage) }
	return slices.DeleteFunc(slices.Clone(all), isUnwanted), nil
}

// checkKeyOwner refuses a recovery key file that another user has put into the working directory, as can happen in /tmp.
// That user knows the key, and could read every backup.
func (s *setup) checkKeyOwner() error {
	info, err := os.Lstat(s.recoveryKey)
	if err != nil || s.IsTyped("recovery-key") {
		return nil
	}

	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	if owner == 0 || owner == os.Geteuid() || strconv.Itoa(owner) == os.Getenv("SUDO_UID") {
		return nil
	}
	return fail.WithHint(fail.Unsafef("%s belongs to another user", s.recoveryKey),
		"if it is your key, add --recovery-key %s; otherwise, run the command in another directory", text.Quote(s.recoveryKey))
}
