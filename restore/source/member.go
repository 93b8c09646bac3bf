package source

import (
	"context"
	"path/filepath"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/snapshot/foreign"
)

// MemberDir returns the member directory that contains the source file, if that directory also has a WAL. Such a db file
// lacks the newest writes, which are only in the WAL. For a packed file, dir is a path inside the archive.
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

// packedMember returns the path of the member directory inside a packed file, or "".
func (s *file) packedMember(ctx context.Context) string {
	f, err := s.open()
	if err != nil {
		return ""
	}
	defer f.close()

	// The error can be ignored, because the file has already been unpacked once.
	dir, _ := foreign.MemberDir(ctx, f.content, f.size, s.identities)
	return dir
}
