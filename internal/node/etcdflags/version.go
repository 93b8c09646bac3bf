package etcdflags

import (
	"cmp"
	"debug/buildinfo"
	"io"
	"path"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdversion"
)

// Server returns the version with which etcd will start: the tag of its image, or the version of the program of its unit.
func (s *Setup) Server() etcdversion.Server {
	if image := cmp.Or(s.Image, s.unitImage); image != "" {
		return etcdversion.Server{Version: etcdversion.OfImage(image), From: "the image in " + s.Path}
	}
	return etcdversion.Server{Version: s.builtVersion(s.Program()), From: s.Program()}
}

// Program returns the path of the binary that a unit starts, or "" if a script or a container is in between.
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

// builtVersion reads the version that Go has recorded in a program, or returns "". It does not run the file, because a script
// in its place could start a member.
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
		if module.Path == "go.etcd.io/etcd/api/v3" { // it has the constant that etcd reports
			return strings.TrimPrefix(module.Version, "v")
		}
	}
	return ""
}
