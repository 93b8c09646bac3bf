// Backup shows how a program uses etcdha: it shows the members of a cluster, takes a backup, lists the backups of the
// store, and restores the new one.
//
//	backup ENDPOINT STORE DATA-DIR
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

func main() {
	err := run(context.Background(), os.Stdout, os.Args[1:])
	switch {
	case err == nil:
		return
	case errors.Is(err, snapshot.ErrUnsafe):
		fmt.Fprintln(os.Stderr, "refused:", err)
	default:
		fmt.Fprintln(os.Stderr, "failed:", err)
	}
	if hint := snapshot.Hint(err); hint != "" {
		fmt.Fprintln(os.Stderr, "hint:", hint)
	}
	os.Exit(1) //nolint:forbidigo // this is main
}

func run(ctx context.Context, out io.Writer, args []string) error {
	if len(args) != 3 {
		return errors.New("usage: backup ENDPOINT STORE DATA-DIR")
	}
	endpoint, storeURL, dataDir := args[0], args[1], args[2]

	config := snapshot.EtcdConfig{Endpoints: []string{endpoint}, CommandTimeout: 30 * time.Second}
	if err := showMembers(ctx, out, config); err != nil {
		return err
	}

	const create = true // a directory that does not exist yet
	store, err := kinds.Open(ctx, storeURL, create, storage.OpenOptions{Now: time.Now, Random: rand.Reader})
	if err != nil {
		return err
	}
	catalog := &snapshot.Catalog{Store: store, Cluster: "default"}

	backup, err := save(ctx, config, catalog)
	if err != nil {
		return err
	}
	if err := list(ctx, out, catalog); err != nil {
		return err
	}
	return restoreTo(ctx, out, catalog, backup, dataDir)
}

// showMembers prints the health of each member.
func showMembers(ctx context.Context, out io.Writer, config membership.EtcdConfig) error {
	client := membership.Connect(config, time.Now)
	defer client.Close()
	seen, err := membership.Observe(ctx, client, membership.ObserveOptions{Endpoints: config.Endpoints, Now: time.Now})
	if err != nil {
		return err
	}
	for _, m := range seen.Listed() {
		fmt.Fprintf(out, "member %s: %s\n", m.Label(), seen.Health(m))
	}
	return nil
}

// save takes a snapshot, verifies it, and stores it.
func save(ctx context.Context, config snapshot.EtcdConfig, catalog *snapshot.Catalog) (*snapshot.Backup, error) {
	cluster, err := snapshot.Connect(ctx, config, slog.Default())
	if err != nil {
		return nil, err
	}
	defer cluster.Close()

	const emergency = false // only a member that has all acknowledged writes
	member, err := cluster.Choose(ctx, emergency)
	if err != nil {
		return nil, err
	}

	saved, err := snapshot.Save(ctx, snapshot.SaveOptions{
		Member:   member,
		Catalogs: []*snapshot.Catalog{catalog},
		Now:      time.Now,
		Random:   rand.Reader,
		Log:      slog.Default(),
	})
	if err != nil {
		return nil, err
	}
	return saved.Stores[0].Backup, nil
}

// list prints the backups, oldest first.
func list(ctx context.Context, out io.Writer, catalog *snapshot.Catalog) error {
	backups, problems, err := catalog.List(ctx)
	if err != nil {
		return err
	}
	for _, b := range backups {
		fmt.Fprintf(out, "backup %s at revision %d\n", b.ID, b.Revision)
	}
	for _, p := range problems {
		fmt.Fprintf(out, "backup %s cannot be read: %v\n", p.ID, p.Err)
	}
	return nil
}

// restoreTo builds the data directory of a new cluster with one member.
func restoreTo(ctx context.Context, out io.Writer, catalog *snapshot.Catalog, backup *snapshot.Backup, dataDir string) error {
	const peerURL = "http://localhost:2380"
	input := restore.Input{
		Size:     backup.DB.Size + dbfile.DigestSize, // a snapshot is the db and its SHA-256
		Revision: backup.Revision,
		Write:    func(ctx context.Context, w io.Writer) error { return catalog.Fetch(ctx, backup, w) },
	}
	result, err := restore.Restore(ctx, input, restore.Options{
		Name:           "default",
		DataDir:        dataDir,
		InitialCluster: "default=" + peerURL,
		PeerURLs:       []string{peerURL},
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "restored revision %d\n", result.Report.Revision) // the new cluster starts far above it, at result.Revision
	return nil
}
