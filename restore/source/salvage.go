package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// SalvageSources are the snapshot files and backups that a salvage can use besides the data directories.
// Set all exported fields, and call Close after the salvage.
type SalvageSources struct {
	SpoolDir string
	Log      *slog.Logger
	Now      func() time.Time

	// NewProgress is called for each download of a backup.
	NewProgress func(what string) func(done, total int64)

	files  []salvage.Snapshot
	stores *Stores // nil if the stores have no backup
	opened []io.Closer
}

// AddFile opens a snapshot file. It calls identities only if the file is packed.
func (s *SalvageSources) AddFile(ctx context.Context, name string, identities func() (*seal.Identities, error)) error {
	src, err := FromFile(name, identities, s.Now)
	if err != nil {
		return err
	}

	file, err := s.open(ctx, src)
	s.files = append(s.files, file)
	return err
}

// UseStores makes the backups in the stores available, and returns the newest trusted backup, or nil. A store without
// backups is not an error, because the user may have named it only to receive the result.
func (s *SalvageSources) UseStores(ctx context.Context, stores *Stores) (*snapshot.Backup, error) {
	choice, err := stores.Choose(ctx, Query{Ref: snapshot.Latest, Unattended: true, AnyLineage: true})
	if errors.Is(err, fail.ErrUsage) && len(stores.Failed) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	s.stores = stores
	WarnOfPassed(s.Log, choice.Passed)
	return choice.Backup, nil
}

// Close closes the snapshots, and removes their temporary files.
func (s *SalvageSources) Close() (err error) {
	for _, f := range s.opened {
		err = errors.Join(err, f.Close())
	}
	return err
}

// open verifies a snapshot, and keeps it open until Close.
func (s *SalvageSources) open(ctx context.Context, src *Source) (salvage.Snapshot, error) {
	in, err := src.Verify(ctx, s.SpoolDir)
	if err != nil {
		return salvage.Snapshot{}, err
	}
	s.opened = append(s.opened, in)

	// A snapshot file is accepted even if it is damaged, because its intact pages can help. A backup from a store must
	// pass the checks, because someone may have tampered with the store.
	if in.DB == nil || src.Backup != nil {
		err = in.Readable()
		if err == nil {
			err = in.Checks.ContentErr()
		}
	}
	if err != nil {
		return salvage.Snapshot{}, fmt.Errorf("%s: %w", src.Name, err)
	}

	return salvage.Snapshot{Name: src.Name, Data: in.Plain, Size: in.Size}, nil
}

// maxSalvageBackups is the maximum number of backups to download from one store. An older backup helps only if the newer
// backups are damaged or belong to another history.
const maxSalvageBackups = 3

// Snapshots yields the files, and then the backups of a cluster. It downloads a backup only when the caller asks for it.
func (s *SalvageSources) Snapshots(ctx context.Context, cluster uint64) iter.Seq[salvage.Snapshot] {
	return func(yield func(salvage.Snapshot) bool) {
		for _, file := range s.files {
			if !yield(file) {
				return
			}
		}

		for b := range s.backups(ctx, cluster) {
			b.Catalog.Progress = s.NewProgress("fetch")
			opened, err := s.open(ctx, b)
			opened.Name = "backup " + b.Name
			if err != nil {
				s.Log.Warn("skipping a backup that cannot be used", "error", err,
					"hint", fail.Hint(err).Or(advice.Prose("if the backup is encrypted, pass its private key with --identity FILE")))
			} else if !yield(opened) {
				return
			}
		}
	}
}

// backups yields the newest trusted backups that have the given cluster ID. An ID of 0 matches every cluster. A backup is
// yielded once for each store, because one copy may be damaged.
func (s *SalvageSources) backups(ctx context.Context, cluster uint64) iter.Seq[*Source] {
	return func(yield func(*Source) bool) {
		tried := make(map[string][]string) // backup IDs, keyed by store URL
		skip := func(store Store, l snapshot.Listing) bool {
			isOther := cluster != 0 && !strings.HasPrefix(l.Lineage, fmt.Sprintf("%x-", cluster))
			return isOther || len(tried[store.URL]) == maxSalvageBackups || slices.Contains(tried[store.URL], l.ID)
		}

		for s.stores != nil {
			failed := len(s.stores.Failed)
			choice, err := s.stores.Choose(ctx, Query{Ref: snapshot.Latest, Unattended: true, Skip: skip})
			WarnOfPassed(s.Log, s.stores.Failed[failed:])

			// If the stores hold several lineages that could be this cluster's, use no backup rather than guess. A wrong
			// guess could pick a clone of the cluster, which has different values at the same revisions.
			if _, isShared := errors.AsType[*snapshot.LineagesError](err); isShared {
				s.Log.Warn("no backup is used", "error", err, "hint", "add --cluster NAME/LINEAGE")
			}

			if err != nil || !yield(choice.Source(s.Now)) {
				return
			}
			tried[choice.URL] = append(tried[choice.URL], choice.Backup.ID)
		}
	}
}
