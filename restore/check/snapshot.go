package check

import (
	"cmp"
	"context"
	"strconv"

	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Snapshot holds the properties of a snapshot that are compared with the restored cluster.
type Snapshot struct {
	revision int64
	highest  int64 // the highest revision that the cluster is known to have had, or 0 if unknown
	keys     int64
	leases   *int // nil if unknown
	voters   []string

	Kubernetes bool
	Storage    string // the db's storage version
}

// ReadSnapshot reads the properties of a snapshot. For a backup, it uses the manifest. Any other source is read and
// verified in spoolDir.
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
	s := &Snapshot{revision: b.Revision, highest: highest, keys: b.TotalKeys, leases: b.Leases, Kubernetes: b.Values.HasKubernetes()}
	s.voters = votersOfBackup(ctx, src, spoolDir)
	s.Storage = b.StorageVersion
	return s, err
}

// votersOfBackup returns the names of the voters in a backup. It normally takes them from the backup's manifest, and reads
// the db only if the manifest may confuse voters and learners. The db may be unreadable, for example without the
// decryption key. The result then also includes the members that may be either voters or learners.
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
