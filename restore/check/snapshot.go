package check

import (
	"cmp"
	"context"
	"strconv"

	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Snapshot is what a snapshot had.
type Snapshot struct {
	revision int64
	highest  int64 // revision that the cluster is known to have had; 0: not known
	keys     int64
	leases   *int // nil: not known
	voters   []string

	Kubernetes bool
	Storage    string // the storage version of its db
}

// ReadSnapshot reads what a snapshot had. Unless it is a backup with a manifest, it is verified in spoolDir.
func ReadSnapshot(ctx context.Context, src *source.Source, spoolDir string) (*Snapshot, error) {
	if !src.IsBackup() {
		opened, err := src.Verify(ctx, spoolDir)
		if err != nil {
			return nil, err
		}
		defer opened.Close()
		if err := opened.Readable(); err != nil {
			return nil, err
		}
		r := opened.Report
		var highest int64
		if src.Backup != nil {
			if highest, err = src.HighestRevision(ctx); err != nil {
				return nil, err
			}
		}
		return &Snapshot{
			revision: r.CurrentRevision(), highest: highest, keys: r.TotalKeys, leases: &r.Leases, voters: votersOf(r),
			Kubernetes: r.Values.HasKubernetes(), Storage: r.StorageVersion,
		}, nil
	}
	b := src.Backup
	highest, err := src.HighestRevision(ctx)
	was := &Snapshot{revision: b.Revision, highest: highest, keys: b.TotalKeys, leases: b.Leases, Kubernetes: b.Values.HasKubernetes()}
	was.voters, was.Storage = votersOfBackup(ctx, src, spoolDir), b.StorageVersion
	return was, err
}

// votersOfBackup reads the db only if the manifest is in doubt. If that fails, such as without a key, a doubtful member counts as a voter.
func votersOfBackup(ctx context.Context, src *source.Source, spoolDir string) (names []string) {
	inDoubt := src.Backup.MayHaveWrongRoles()
	if inDoubt {
		if opened, err := src.Verify(ctx, spoolDir); err == nil {
			defer opened.Close()
			if opened.Readable() == nil {
				return votersOf(opened.Report)
			}
		}
	}
	for _, m := range src.Backup.Members {
		switch name := cmp.Or(m.Name, m.ID); {
		case !m.Learner:
			names = append(names, name)
		case inDoubt:
			names = append(names, name+" (perhaps a learner)")
		}
	}
	return names
}

func votersOf(r *dbfile.Report) (names []string) {
	for _, m := range r.Members {
		if !m.IsLearner {
			names = append(names, cmp.Or(m.Name, strconv.FormatUint(m.ID, 16)))
		}
	}
	return names
}
