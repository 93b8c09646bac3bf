package restore

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// OldData is the data of a member that was on this host before a restore.
type OldData struct {
	Place    string // the directory "member", a directory that was set aside, or the URL of a member that runs
	Revision int64  // 0 if the db cannot be read; the WAL may have later revisions
	Members  []dbfile.Member
	MemberID uint64 // the member that the data belongs to; 0 if its WAL is elsewhere or lost

	// IsUnserved means that the db comes from a restore that was not completed: its cluster never had a leader, or it still awaits
	// a member and has taken no write.
	IsUnserved bool
}

// ReadOldData returns the member in a data directory and the members that were set aside there, the newest first.
func ReadOldData(ctx context.Context, dataDir string) (all []OldData) {
	for _, dir := range datadir.MemberDirs(dataDir) {
		all = append(all, readOldData(ctx, dir))
	}
	return all
}

// readOldData reads as much as it can, because damage is a common reason for a restore.
func readOldData(ctx context.Context, dir string) OldData {
	files := datadir.InMember(dir)
	owner, _ := files.Owner()
	old := OldData{Place: dir, MemberID: owner.Member}
	if info, err := os.Stat(files.DB); err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return old
	}

	_ = dbfile.View(files.DB, func(db *dbfile.File) (err error) {
		content, _ := db.ReadableContent(ctx)
		old.Members = content.Members

		old.Revision, err = db.LastRevision(ctx)
		old.IsUnserved = err == nil && isUnserved(ctx, db, content, old.Revision)
		return err
	})
	return old
}

// isUnserved returns [OldData.IsUnserved] for a db whose last record has the given revision.
func isUnserved(ctx context.Context, db *dbfile.File, content *dbfile.Content, revision int64) bool {
	// A new raft log has one entry for each member. The first leader adds the next one.
	if content.RaftIndex > 0 && content.RaftIndex <= uint64(len(content.Members)) {
		return true
	}

	// A member publishes its client URLs at its first start.
	awaitsMember := slices.ContainsFunc(content.Members, func(m dbfile.Member) bool { return len(m.ClientURLs) == 0 })
	endsWithBump := false
	err := db.ForEachRecord(ctx, revision, func(r dbfile.Record) error {
		endsWithBump = r.IsBump()
		return nil
	})
	return err == nil && awaitsMember && endsWithBump
}

// servedData returns the old data that the clients of the restored member may have used.
func (p *plan) servedData(ctx context.Context, live *Live) (served []OldData) {
	isOfOtherCluster := func(old OldData) bool { return dbfile.MemberAt(old.Members, p.PeerURLs) == nil }
	for _, dir := range slices.Compact([]string{p.DataDir, cmp.Or(p.HostDataDir, p.DataDir)}) {
		served = slices.Concat(served, ReadOldData(ctx, dir), slices.DeleteFunc(ReadRenamedData(ctx, dir), isOfOtherCluster))
	}
	if live != nil && live.Member != nil {
		served = append(served, *live.Member)
	}
	return slices.DeleteFunc(served, func(old OldData) bool { return old.IsUnserved })
}

// ReadRenamedData returns the old data in directories such as etcd.old or etcd-from-backup, beside the data directory etcd.
// Another cluster may use such a directory, so the caller must look at the members.
func ReadRenamedData(ctx context.Context, dataDir string) (all []OldData) {
	parent, name := filepath.Split(filepath.Clean(dataDir))
	entries, _ := os.ReadDir(filepath.Clean(parent)) // the restore may have created the parent
	for _, e := range entries {
		if e.Name() != name && strings.HasPrefix(e.Name(), name) {
			all = append(all, ReadOldData(ctx, filepath.Join(parent, e.Name()))...)
		}
	}
	return all
}

// hasMember reports whether the data belongs to a cluster with the given member.
func (old OldData) hasMember(id uint64) bool {
	return old.MemberID == id || slices.ContainsFunc(old.Members, func(m dbfile.Member) bool { return m.ID == id })
}

func highestRevision(all []OldData) (highest int64) {
	for _, old := range all {
		highest = max(highest, old.Revision)
	}
	return highest
}
