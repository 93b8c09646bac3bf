package restore

import (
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
	Path     string // the directory "member", or one that was set aside
	Revision int64
	Members  []dbfile.Member
	MemberID uint64 // the member that the data belongs to; 0 if its WAL is elsewhere or lost

	// HasServed is false for data whose cluster has never had a leader, such as that of a restore which was not started.
	HasServed bool
}

// ReadOldData returns the member in a data directory, followed by the members that were set aside there. It omits data that it
// cannot read.
func ReadOldData(ctx context.Context, dataDir string) (all []OldData) {
	entries, _ := os.ReadDir(dataDir) // a missing directory has no old data
	for _, e := range entries {
		if !datadir.IsMemberName(e.Name()) {
			continue
		}
		if old, err := readOldData(ctx, filepath.Join(dataDir, e.Name())); err == nil {
			all = append(all, old)
		}
	}
	return all
}

func readOldData(ctx context.Context, dir string) (OldData, error) {
	old := OldData{Path: dir}
	files := datadir.InMember(dir)
	if info, err := os.Stat(files.DB); err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return old, os.ErrNotExist
	}

	owner, _ := files.Owner()
	old.MemberID = owner.Member

	err := dbfile.View(files.DB, func(db *dbfile.File) (err error) {
		content, _ := db.ReadableContent(ctx)
		old.Members = content.Members

		// A new raft log has one entry for each member. The first leader adds the next one.
		old.HasServed = content.RaftIndex > uint64(len(content.Members))

		old.Revision, err = db.LastRevision(ctx)
		return err
	})
	return old, err
}

// servedData returns the old data that the clients of the restored member may have used.
func (p *plan) servedData(ctx context.Context) (served []OldData) {
	for _, dir := range []string{p.DataDir, p.HostDataDir} {
		if dir != "" {
			served = slices.Concat(served, ReadOldData(ctx, dir), p.renamedData(ctx, dir))
		}
	}
	return slices.DeleteFunc(served, func(old OldData) bool { return !old.HasServed })
}

// renamedData returns the old data in directories such as etcd.old or etcd-from-backup, beside the data directory etcd. Another
// cluster may use such a directory, so the data must list the peer URL of the restored member.
func (p *plan) renamedData(ctx context.Context, dataDir string) (all []OldData) {
	parent, name := filepath.Split(filepath.Clean(dataDir))
	entries, _ := os.ReadDir(filepath.Clean(parent)) // the restore may have created the parent
	for _, e := range entries {
		if e.Name() != name && strings.HasPrefix(e.Name(), name) {
			all = append(all, ReadOldData(ctx, filepath.Join(parent, e.Name()))...)
		}
	}

	return slices.DeleteFunc(all, func(old OldData) bool { return dbfile.MemberAt(old.Members, p.PeerURLs) == nil })
}

func highestRevision(all []OldData) (highest int64) {
	for _, old := range all {
		highest = max(highest, old.Revision)
	}
	return highest
}
