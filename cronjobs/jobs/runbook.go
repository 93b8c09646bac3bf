package jobs

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/restore/runbook"
	"github.com/etcdha/etcdha/snapshot"
)

// addRunbooks saves a recovery runbook next to the new backup in each store, unless the backup is suspicious. Failures
// are only logged, because the backup is complete without a runbook.
func (s *snapshotRun) addRunbooks(ctx context.Context) {
	book, err := s.describe(ctx)
	if err != nil {
		s.Log.Warn("cannot generate the runbook", "error", err)
		return
	}

	_, failed := split(queryStores(ctx, s.Worker, scanWait, func(ctx context.Context, store *configuredStore) (struct{}, error) {
		i := slices.IndexFunc(s.stored, func(k *storedBackup) bool { return k.name == store.config.Name })
		if i < 0 || !s.stored[i].backup.Trusted() {
			return struct{}{}, nil
		}

		k := s.stored[i]
		own := *book
		if err := own.AddBackup(ctx, k.backup, k.Catalog); err != nil {
			return struct{}{}, err
		}

		var markdown bytes.Buffer
		if err := own.Write(&markdown); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, k.AddRunbook(ctx, k.backup, snapshot.SignRunbook(markdown.Bytes(), s.signKey))
	}))
	if err := errors.Join(failed...); err != nil {
		s.Log.Warn("cannot save the runbook to a store", "error", err)
	}
}

func (s *snapshotRun) describe(ctx context.Context) (*runbook.Cluster, error) {
	seen, err := s.observe(ctx)
	if err != nil {
		return nil, err
	}

	answering := s.etcd
	answering.Endpoints = s.finder.Complete(ctx, s.etcd)
	etcd := controlplane.Open(answering, "", s.observeOptions(answering.Endpoints))
	defer etcd.Close()

	book, err := runbook.Observe(ctx, seen, etcd.Registry)
	if err != nil {
		return nil, err
	}

	book.Written = s.Now()
	book.Version = s.Version
	book.AddHosts("", s.Worker.cluster.DataDir, s.etcd)

	keys := s.Worker.cluster.Encryption
	stores := runbook.Stores{
		Cluster: s.Worker.cluster.Name, Identities: keys.IdentityFiles, VerifyKeys: keys.VerifyKeyFiles,
		Recipients: keys.RecipientFlags(), RecipientsFiles: keys.RecipientsFiles, SignKey: keys.SignKeyFile,
	}
	for _, store := range s.Worker.cluster.Stores {
		stores.URLs = append(stores.URLs, store.URL)
	}
	return book, book.AddStores(stores)
}
