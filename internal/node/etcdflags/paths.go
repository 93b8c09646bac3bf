package etcdflags

import (
	"cmp"
	"path"
	"strings"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/textfile"
)

// OnHost returns the absolute path on the host of a file that etcd knows by a name. It returns "" if that is not known, as for a
// file in a named volume, or a name with a variable.
func (s *Setup) OnHost(name string) string {
	if name != "" && !path.IsAbs(name) {
		name = path.Join(s.currentDir(), name)
	}
	if onHost, isMounted := s.volumes.OnHost(name); isMounted {
		name = onHost
	}
	if !path.IsAbs(name) || hasPlaceholder(name) {
		return ""
	}
	return name
}

// currentDir returns the directory at which etcd's relative paths begin, or "" if it is not known.
//
// Without WorkingDirectory=, systemd starts a service in the root directory. A script or the image of a container can choose another one.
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
	if s.Unknown != nil {
		return ""
	}
	dir := s.Value("data-dir")
	if dir == "" && s.showsCommandLine() && s.Value("config-file") == "" { // a script could add the flag
		dir = cmp.Or(s.Value("name"), "default") + ".etcd"
	}
	return s.OnHost(dir)
}

// WALDir returns the WAL directory on the host, or "" if the WAL is in the data directory. known is false if it is set, and cannot be found.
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
