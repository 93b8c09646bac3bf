package etcdflags

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/mountpoint"
	"github.com/etcdha/etcdha/internal/textfile"
)

// OnHost converts a path as etcd sees it to an absolute path on the host. It returns "" if the host path is unknown,
// for example because the file is in a named volume or the path contains a variable.
func (s *Setup) OnHost(name string) string {
	if name != "" && !path.IsAbs(name) {
		name = path.Join(s.currentDir(), name)
	}
	if s.pid != 0 && path.IsAbs(name) {
		return mountpoint.Outside(s.pid, name)
	}
	if onHost, isMounted := s.volumes.OnHost(name); isMounted {
		name = onHost
	}

	if !path.IsAbs(name) || hasPlaceholder(name) {
		return ""
	}
	return name
}

// InContainer reports whether etcd runs in a container, and so sees only the host's files that are mounted into it.
func (s *Setup) InContainer() bool { return s.volumes != nil }

// VolumeAt returns the source of the volume that is mounted as a whole at exactly this directory of etcd's container, or "".
func (s *Setup) VolumeAt(dir string) string {
	if slices.Contains(s.subMounts, path.Clean(dir)) {
		return ""
	}
	return s.volumes[path.Clean(dir)]
}

// currentDir returns etcd's working directory, or "" if unknown.
//
// Without WorkingDirectory=, systemd starts a service in the root directory. A script or a container image may choose a
// different directory.
func (s *Setup) currentDir() string {
	isOnHost := s.volumes == nil
	if isOnHost && s.showsCommandLine() && !textfile.IsScript(s.host, s.Binary()) {
		return cmp.Or(s.workDir, "/")
	}
	return s.workDir
}

// hasPlaceholder reports whether a path still contains a variable or a specifier of systemd.
func hasPlaceholder(name string) bool { return strings.ContainsAny(name, "$%") }

// DataDir returns the data directory on the host, or "" if it is not known.
func (s *Setup) DataDir() string {
	if s.Unknown != nil || s.hidesData {
		return ""
	}

	dir := s.Value("data-dir")
	// Assume etcd's default only if no script or configuration file can set --data-dir.
	if dir == "" && s.showsCommandLine() && s.Value("config-file") == "" {
		dir = cmp.Or(s.Value("name"), "default") + ".etcd"
	}
	return s.OnHost(dir)
}

// WALDir returns the WAL directory on the host, or "" if the WAL is in the data directory. known is false if --wal-dir
// is set but its host path is unknown.
func (s *Setup) WALDir() (dir string, known bool) {
	dir = s.OnHost(s.Value("wal-dir"))
	return dir, dir != "" || s.Value("wal-dir") == ""
}

// Owner returns the member that owns the data directory, or the zero value if the directory cannot be read.
func (s *Setup) Owner() datadir.Owner {
	if s.DataDir() == "" {
		return datadir.Owner{}
	}

	files := datadir.In(s.DataDir())
	wal, _ := s.WALDir()
	files.WAL = cmp.Or(wal, files.WAL)

	owner, _ := files.Owner()
	return owner
}
