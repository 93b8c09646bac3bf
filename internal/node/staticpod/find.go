package staticpod

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/etcdha/etcdha/internal/textfile"
)

// kubelet runs what is in Dir, and nothing that is only in AsideDir.
const (
	Dir      = "/etc/kubernetes/manifests"
	AsideDir = "/etc/kubernetes"
)

// InPlace returns the path from which kubelet runs a program such as "etcd".
func InPlace(program string) string { return path.Join(Dir, program+".yaml") }

// Aside returns the path of the manifest of a stopped program.
func Aside(program string) string { return path.Join(AsideDir, program+".yaml") }

// Find returns the path of the manifest of a program: [Aside] if the host has it only there, and otherwise [InPlace].
func Find(host fs.FS, program string) string {
	if !hasContent(host, InPlace(program)) && hasContent(host, Aside(program)) {
		return Aside(program)
	}
	return InPlace(program)
}

// hasContent reports whether a file has content, which may be unreadable. A shell leaves an empty file for the output of a command.
func hasContent(host fs.FS, name string) bool {
	text, err := readFile(host, name)
	return len(bytes.TrimSpace(text)) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}

// Read reads a manifest by its absolute path. host is the root of the host.
func Read(host fs.FS, name string) (*Pod, error) {
	text, err := readFile(host, name)
	if err != nil {
		return nil, err
	}
	return Parse(name, text)
}

// All returns the manifests among [Files]. Like kubelet, it skips invalid ones.
func All(host fs.FS) (pods []*Pod, err error) {
	names, err := Files(host)
	for _, name := range names {
		if p, err := Read(host, name); err == nil {
			pods = append(pods, p)
		}
	}
	return pods, err
}

// Files returns the paths of the files that kubelet may run: those in [Dir], and in the staticPodPath of its configuration.
func Files(host fs.FS) ([]string, error) {
	names, err := filesIn(host, Dir)
	if dir := cmp.Or(ReadKubelet(host).PodPath, Dir); err == nil && !isSame(host, dir, Dir) {
		var more []string
		more, err = filesIn(host, dir)
		names = append(names, more...)
	}
	return names, err
}

// isSame reports whether two paths lead to one directory, perhaps through a link or a bind mount.
func isSame(host fs.FS, a, b string) bool {
	first, firstErr := fs.Stat(host, path.Join(".", a))
	second, secondErr := fs.Stat(host, path.Join(".", b))
	return a == b || cmp.Or(firstErr, secondErr) == nil && os.SameFile(first, second)
}

// filesIn ignores directories and hidden files, as kubelet does. dir may also be a single file, or missing.
func filesIn(host fs.FS, dir string) (names []string, _ error) {
	info, err := fs.Stat(host, path.Join(".", dir))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !info.IsDir():
		return []string{dir}, nil
	}
	entries, err := fs.ReadDir(host, path.Join(".", dir))
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && !e.IsDir() {
			names = append(names, path.Join(dir, e.Name()))
		}
	}
	return names, err
}

// readFile reads only a regular file, because a pipe might never end.
func readFile(host fs.FS, name string) ([]byte, error) {
	inside := path.Join(".", name)
	if info, err := fs.Stat(host, inside); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	text, err := textfile.ReadFS(host, inside)
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		e.Path = name
	}
	return text, err
}
