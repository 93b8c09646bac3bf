package hostservice

import (
	"context"
	"os"
	"os/exec"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/host"
)

const programName = "etcdha"

// ProgramPath returns where this host has the etcdha that its service runs, or "". A link in the PATH stands for its target, so
// that a host that gets a copy at the same path has the command in its PATH too.
func ProgramPath() string {
	program := programOf(LoadUnit())
	inPath, _ := exec.LookPath(programName) // without a result, the comparison fails

	own, _ := os.Stat(program)
	linked, _ := os.Stat(inPath)
	if os.SameFile(own, linked) {
		return inPath
	}
	return program
}

// LocateProgram returns the path of the etcdha that the service on this host would run. The file may have to be installed first.
// like is the [ProgramPath] of the host whose service is copied.
func LocateProgram(like string) (string, error) {
	if program := programOf(LoadUnit()); program != "" {
		return program, nil
	}

	for _, name := range append([]string{programName}, host.ProgramPaths(programName, like)...) {
		if found, err := exec.LookPath(name); err == nil {
			return found, nil
		}
	}
	return host.PlaceProgram(programName, like)
}

// installProgram installs the running binary if this host does not have etcdha yet. An existing binary must have the
// same version. It is never replaced, because a package may own it.
func (s *Installer) installProgram(ctx context.Context, like string) error {
	path, err := LocateProgram(like)
	if err != nil {
		return err
	}

	running := s.Program
	s.Program = path
	if _, err := exec.LookPath(path); err == nil {
		return s.checkVersion(ctx, path)
	}

	self, err := os.ReadFile(running) //nolint:forbidigo // the running binary
	if err != nil {
		return err
	}

	// The service's user must be able to enter new directories, whatever the umask is.
	if err := atomicfile.MakeParents(path); err != nil {
		return err
	}
	if err := replaceFile(path, self, 0o755); err != nil {
		return fail.WithHint(err, "install etcdha on that host as %s", path)
	}

	s.ok("program", "%s is installed", path)
	return nil
}
