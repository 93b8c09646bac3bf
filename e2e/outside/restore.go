package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// snapshotSize returns the size of a backup's snapshot, which is the db and its SHA-256.
func snapshotSize(b *snapshot.Backup) int64 { return b.DB.Size + dbfile.DigestSize }

// restoreTo builds the data directory of a new cluster with one member.
func restoreTo(ctx context.Context, id, dataDir string) error {
	catalog, backup, err := find(ctx, id)
	if err != nil {
		return err
	}

	const peerURL = "http://localhost:2380"
	input := restore.Input{
		Size:     snapshotSize(backup),
		Revision: backup.Revision,
		Write:    func(ctx context.Context, w io.Writer) error { return catalog.Fetch(ctx, backup, w) },
	}
	result, err := restore.Restore(ctx, input, restore.Options{
		Name:           "default",
		DataDir:        dataDir,
		InitialCluster: "default=" + peerURL,
		PeerURLs:       []string{peerURL},
		KeepRevision:   *keepRevision,
	})
	if err != nil {
		return err
	}

	fmt.Printf("restored revision %d as revision %d\n", backup.Revision, result.Revision)
	return nil
}

// rehearse verifies a backup, and restores it into a temporary cluster.
func rehearse(ctx context.Context, id, etcd string) error {
	catalog, backup, err := find(ctx, id)
	if err != nil {
		return err
	}

	verified, spool, err := catalog.VerifyBackup(ctx, backup, os.TempDir(), time.Now)
	if err != nil {
		return err
	}
	if spool != nil {
		defer spool.Close()
	}

	if err := verified.Checks.Err(); err != nil {
		return err
	}
	if err := verified.Readable(); err != nil {
		return err
	}

	checks, _, err := rehearsal.RunVerified(ctx, verified, spool, snapshotSize(backup), rehearsal.Options{
		Members: 1,
		Command: []string{etcd},
		Then:    []rehearsal.Stage{{Name: "own stage", Run: countMembers}},
		Now:     time.Now,
		Random:  rand.Reader,
		Log:     slog.Default(),
	})
	if err != nil {
		return err
	}

	for _, check := range checks {
		fmt.Printf("%s: %s, %s\n", check.Name, check.Verdict, check.Detail)
	}
	return checks.Err()
}

// countMembers is a stage of a rehearsal. A real stage would read the keys that its application needs.
func countMembers(ctx context.Context, cluster *rehearsal.Cluster) (detail string, err error) {
	seen, err := observe(ctx, cluster.Config())
	if err != nil {
		return "", err
	}
	return fmt.Sprint("members: ", len(seen.Listed())), nil
}
