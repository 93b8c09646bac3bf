package initcmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

const keptKeysHint = "to add this node, run on a node that has the service: " + joinNode + `
if no such node is left, add the key from the safe: --recovery-key FILE
for keys that init has not made, write the configuration yourself: docs/daemon.md
to begin again with new keys, use another name: --cluster NAME`

// checkRecoveryKey refuses to go on with another key than the cluster's backups have. The key in the safe would open nothing new.
func (s *setup) checkRecoveryKey(ctx context.Context, set *settings, catalog *snapshot.Catalog, m *snapshot.Member) error {
	newest, err := newestEncrypted(ctx, catalog, m)
	if err != nil {
		return err
	}
	if newest == nil {
		s.Log.Warn("the job prune will thin out the backups that the store has of this name", "cluster", catalog.Cluster)
		return nil
	}
	if err := s.checkOpens(newest, set); err != nil {
		return fail.WithHint(fail.Usagef("this cluster has keys already: %v", err), keptKeysHint)
	}
	s.Log.Warn("new backups use only this recovery key and the node key of this host", "before", newest.Encryption.Recipients,
		"hint", "add other recipients again, and give all nodes the same /etc/etcdha")
	return nil
}

// checkOpens returns why the file of --recovery-key cannot be the recovery key of a backup.
func (s *setup) checkOpens(b *snapshot.Backup, set *settings) error {
	var identities seal.Identities
	if err := identities.AddFile(s.recoveryKey, nil); err != nil {
		return err
	}
	keys := identities.Recipients()
	node, _ := loadKey(filepath.Join(filepath.Dir(s.config), set.NodeKey)) // createConfig reports the error
	var given seal.Recipients
	switch {
	case len(keys) != 1:
		return fmt.Errorf("%s must have exactly one key as age-keygen writes it", s.recoveryKey)
	case keys[0] == node.recipient:
		return fmt.Errorf("%s has the node key, not the recovery key", s.recoveryKey)
	case given.Add(keys[0]) != nil, !slices.Contains(b.Encryption.Recipients, given.Fingerprints()[0]):
		return fmt.Errorf("%s does not open backup %s", s.recoveryKey, b.ID)
	}
	return nil
}

// newestEncrypted returns nil if the cluster of m has no encrypted backup.
func newestEncrypted(ctx context.Context, catalog *snapshot.Catalog, m *snapshot.Member) (*snapshot.Backup, error) {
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
	isOfRival := func(b *snapshot.Backup) bool { // a cluster with new addresses takes its own past for that of another one
		return own.IsOther(b.Cluster.Lineage) && !own.IsNewcomer
	}
	for _, b := range slices.Backward(all) {
		if b.Encryption != nil && !isOfRival(b) {
			return b, nil
		}
	}
	return nil, nil
}
