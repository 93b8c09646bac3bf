package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/seal"
)

// openCatalog opens the backups of the store. With create, it makes a directory that does not exist yet.
func openCatalog(ctx context.Context, create bool) (*snapshot.Catalog, error) {
	store, err := kinds.Open(ctx, *storeURL, create, storage.OpenOptions{Now: time.Now, Random: rand.Reader, Log: slog.Default()})
	if err != nil {
		return nil, err
	}

	catalog := &snapshot.Catalog{Store: store, Cluster: "default"}
	if *identityFile == "" {
		return catalog, nil
	}

	catalog.Identities = new(seal.Identities)
	return catalog, catalog.Identities.AddFile(*identityFile, nil) // nil: the key has no passphrase
}

// sealOptions returns how a new backup is encrypted.
func sealOptions() (seal.Options, error) {
	if *recipient == "" {
		return seal.Options{AllowsPlain: *allowsPlain}, nil
	}

	recipients := new(seal.Recipients)
	return seal.Options{Recipients: recipients}, recipients.Add(*recipient)
}

// save takes a snapshot, verifies it, and stores it.
func save(ctx context.Context) error {
	sealing, err := sealOptions()
	if err != nil {
		return err
	}

	catalog, err := openCatalog(ctx, true)
	if err != nil {
		return err
	}

	cluster, err := snapshot.Connect(ctx, etcdConfig(), slog.Default())
	if err != nil {
		return err
	}
	defer cluster.Close()

	const emergency = false // only a member that has all acknowledged writes
	member, err := cluster.Choose(ctx, emergency)
	if err != nil {
		return err
	}

	saved, err := snapshot.Save(ctx, snapshot.SaveOptions{
		Member:   member,
		Catalogs: []*snapshot.Catalog{catalog},
		Seal:     sealing,
		Now:      time.Now,
		Random:   rand.Reader,
		Log:      slog.Default(),
	})
	if err != nil {
		return err
	}

	fmt.Println("saved", saved.Stores[0].Backup.ID)
	return nil
}

// list prints the backups, oldest first.
func list(ctx context.Context) error {
	catalog, err := openCatalog(ctx, false)
	if err != nil {
		return err
	}

	backups, problems, err := catalog.List(ctx)
	if err != nil {
		return err
	}

	for _, b := range backups {
		fmt.Printf("backup %s at revision %d\n", b.ID, b.Revision)
	}
	for _, p := range problems {
		fmt.Printf("backup %s cannot be read: %v\n", p.ID, p.Err)
	}
	return nil
}

// find returns the backup with an id, or the newest one for "latest".
func find(ctx context.Context, id string) (*snapshot.Catalog, *snapshot.Backup, error) {
	catalog, err := openCatalog(ctx, false)
	if err != nil {
		return nil, nil, err
	}

	backup, err := catalog.Resolve(ctx, id, nil)
	return catalog, backup, err
}
