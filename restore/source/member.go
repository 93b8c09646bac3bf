package source

import (
	"context"
	"path/filepath"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/snapshot/foreign"
)

// MemberDir returns the directory of the member whose db a file is, if its WAL is there, too: the db lacks the newest writes,
// which are only in the WAL. In a packed file, the directory is that in the archive.
func (s *Source) MemberDir(ctx context.Context) (dir string, packed bool) {
	if s.file == nil {
		return "", false
	}
	if s.file.packed {
		return s.file.packedMember(ctx), true
	}
	name, err := filepath.Abs(s.Name)
	if err != nil {
		return "", false
	}
	snap := filepath.Dir(name)
	dir = filepath.Dir(snap)
	if _, err := (datadir.Files{WAL: filepath.Join(dir, "wal")}).Owner(); err != nil || filepath.Base(snap) != "snap" {
		return "", false
	}
	return dir, false
}

func (s *file) packedMember(ctx context.Context) string {
	f, err := s.open()
	if err != nil {
		return ""
	}
	defer f.close()
	dir, _ := foreign.MemberDir(ctx, f.content, f.size, s.identities) // the file was unpacked before
	return dir
}
