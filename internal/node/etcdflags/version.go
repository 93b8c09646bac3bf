package etcdflags

import (
	"cmp"
	"debug/buildinfo"
	"io"
	"path"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdversion"
)

// Server returns the etcd version that this setup starts. The version comes from the image tag or from the unit's binary.
func (s *Setup) Server() etcdversion.Server {
	if image := cmp.Or(s.Image, s.unitImage); image != "" {
		return etcdversion.Server{Version: etcdversion.OfImage(image), From: "the image in " + s.Path}
	}
	return etcdversion.Server{Version: s.builtVersion(s.Program()), From: s.Program()}
}

// Program returns the path of the etcd binary that a unit starts directly. It returns "" if the unit uses a script or a
// container.
func (s *Setup) Program() string {
	if s.unitImage != "" || !s.startsServer() {
		return ""
	}
	if path.IsAbs(s.command[0]) {
		return s.command[0]
	}

	for _, dir := range programDirs {
		if program := path.Join(dir, s.command[0]); exists(s.host, program) {
			return program
		}
	}
	return ""
}

// programDirs are where systemd looks for a program that a unit names without a path; see systemd.service(5).
var programDirs = []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"}

// ProgramVersion returns the version of an etcd binary on this host, or "".
func ProgramVersion(program string) string { return Empty("/").builtVersion(program) }

// builtVersion returns the etcd version from a binary's Go build information, or "". It does not run the file, because
// the file could be a script that starts a member.
func (s *Setup) builtVersion(program string) string {
	f, err := s.host.Open(path.Join(".", program))
	if err != nil {
		return ""
	}
	defer f.Close()

	content, ok := f.(io.ReaderAt)
	if !ok {
		return ""
	}
	info, err := buildinfo.Read(content)
	if err != nil {
		return ""
	}

	for _, module := range info.Deps {
		if module.Path == "go.etcd.io/etcd/api/v3" { // this module defines the version that etcd reports
			return strings.TrimPrefix(module.Version, "v")
		}
	}
	return ""
}
