package check

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Snapshot holds the properties of a snapshot that are compared with the restored cluster.
type Snapshot struct {
	revision   int64
	lastRecord int64 // the revision of the newest record, which a restore raises; a compaction can leave it below revision
	highest    int64 // the highest revision that the cluster is known to have had, or 0 if unknown
	keys       int64
	leases     *int // nil if unknown
	voters     []string

	members    []dbfile.Member
	raftTerm   uint64
	indexAhead int64 // the raft index minus the revision, at the time of the snapshot

	digests  []uint64 // the sorted digests of the live records and of their creation; see [digestOf] and [creationOf]
	webhooks int64    // the number of admission webhook configurations
	readErr  error    // why only the manifest of a backup is known, or nil

	Kubernetes bool
	Storage    string // the db's storage version
}

// ReadSnapshot reads and verifies a snapshot in spoolDir, for [Snapshot.Verify]. It keeps 16 bytes for each key. If a backup
// cannot be read, for example without its key, ReadSnapshot falls back to the manifest.
func ReadSnapshot(ctx context.Context, src *source.Source, spoolDir string) (*Snapshot, error) {
	opened, err := src.Verify(ctx, spoolDir)
	if err != nil {
		return nil, err
	}
	defer opened.Close()

	var s *Snapshot
	switch readErr := opened.Readable(); {
	case readErr == nil:
		s, err = fromDB(ctx, opened)
	case src.IsBackup():
		s = fromManifest(src.Backup)
		s.readErr = readErr
	default:
		err = readErr
	}
	if err != nil || src.Backup == nil {
		return s, err
	}

	// The raft index is that of the backup, even if changes were replayed onto it.
	s.indexAhead = int64(src.Backup.RaftIndex) - src.Backup.Period().Last
	s.highest, err = src.HighestRevision(ctx)
	return s, err
}

// ReadSummary is like [ReadSnapshot], but reads only what [Snapshot.Compare] needs. For a backup, that is the manifest, unless
// it may confuse voters and learners.
func ReadSummary(ctx context.Context, src *source.Source, spoolDir string) (s *Snapshot, err error) {
	if !src.IsBackup() {
		return ReadSnapshot(ctx, src, spoolDir)
	}

	if src.Backup.MayHaveWrongRoles() {
		if s, err := ReadSnapshot(ctx, src, spoolDir); err == nil {
			return s, nil
		}
	}

	s = fromManifest(src.Backup)
	s.highest, err = src.HighestRevision(ctx)
	return s, err
}

func fromDB(ctx context.Context, opened *source.Opened) (*Snapshot, error) {
	r := opened.Report
	s := &Snapshot{
		revision: r.CurrentRevision(), lastRecord: r.Revision, leases: &r.Leases, voters: votersOf(r),
		members: r.Members, raftTerm: r.RaftTerm,
		indexAhead: int64(r.RaftIndex) - max(r.CurrentRevision(), opened.RolledBackFrom),
		Kubernetes: r.Values.HasKubernetes(), Storage: r.StorageVersion,
	}

	s.digests = make([]uint64, 0, 2*r.TotalKeys)
	err := opened.DB.ForEachLive(ctx, func(record dbfile.Record) error {
		if record.IsBump() {
			return nil
		}

		s.keys++
		s.digests = append(s.digests, digestOf(record), digestOf(creationOf(record)))
		if bytes.Contains(record.Key, []byte("webhookconfigurations/")) {
			s.webhooks++
		}
		return nil
	})

	slices.Sort(s.digests)
	return s, err
}

// fromManifest returns what the manifest of a backup says. If the manifest may confuse voters and learners, the voters also
// include the members that may be either.
func fromManifest(b *snapshot.Backup) *Snapshot {
	s := &Snapshot{
		revision: b.Period().Last, lastRecord: b.Revision, keys: b.TotalKeys, leases: b.Leases, raftTerm: b.RaftTerm,
		Kubernetes: b.Values.HasKubernetes(), Storage: b.StorageVersion,
	}

	for _, m := range b.Members {
		switch name := cmp.Or(m.Name, m.ID); {
		case !m.Learner:
			s.voters = append(s.voters, name)
		case b.MayHaveWrongRoles():
			s.voters = append(s.voters, name+" (perhaps a learner)")
		}

		if id, err := strconv.ParseUint(m.ID, 16, 64); err == nil {
			s.members = append(s.members, dbfile.Member{ID: id})
		}
	}
	return s
}

// has reports whether a record is one of the snapshot's live records. If the backup was not read, it judges by the revision.
func (s *Snapshot) has(r dbfile.Record) bool {
	if s.readErr != nil {
		return r.Main <= s.revision
	}

	_, found := slices.BinarySearch(s.digests, digestOf(r))
	return found
}

// creationOf returns a record that stands for the creation of r's key. It stays the same until the key is deleted.
func creationOf(r dbfile.Record) dbfile.Record {
	created := dbfile.Record{Key: r.Key}
	created.Main = -r.CreateRevision // no real record has a negative revision
	return created
}

// digestOf returns a hash of the key, the value and the revision of a record.
func digestOf(r dbfile.Record) uint64 {
	var numbers [16]byte
	binary.BigEndian.PutUint64(numbers[:], uint64(r.Main))
	binary.BigEndian.PutUint64(numbers[8:], uint64(len(r.Key)))

	h := xxhash.New()
	for _, part := range [][]byte{numbers[:], r.Key, r.Value} {
		_, _ = h.Write(part) // a hash does not fail
	}
	return h.Sum64()
}

func idsOf(members []dbfile.Member) (ids []uint64) {
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	return ids
}

func votersOf(r *dbfile.Report) (names []string) {
	for _, m := range dbfile.Voters(r.Members) {
		names = append(names, m.Label())
	}
	return names
}
