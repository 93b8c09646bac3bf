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

// Dir holds the manifests that kubelet runs. A manifest is moved to AsideDir to stop its pod.
const (
	Dir      = "/etc/kubernetes/manifests"
	AsideDir = "/etc/kubernetes"
)

// InPlace returns the path of the active manifest of a program such as "etcd".
func InPlace(program string) string { return path.Join(Dir, program+".yaml") }

// Aside returns the path of the manifest of a stopped program.
func Aside(program string) string { return path.Join(AsideDir, program+".yaml") }

// Find returns the path of a program's manifest. The result is the [InPlace] path, unless the manifest exists only at
// the [Aside] path.
func Find(host fs.FS, program string) string {
	if !hasContent(host, InPlace(program)) && hasContent(host, Aside(program)) {
		return Aside(program)
	}
	return InPlace(program)
}

// hasContent reports whether a file exists and is not blank. An unreadable file is assumed to have content. Empty files
// occur when a shell redirects a command's output.
func hasContent(host fs.FS, name string) bool {
	text, err := readFile(host, name)
	return len(bytes.TrimSpace(text)) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist)
}

// Read reads the manifest at an absolute path. host is the host's root file system.
func Read(host fs.FS, name string) (*Pod, error) {
	text, err := readFile(host, name)
	if err != nil {
		return nil, err
	}
	return Parse(name, text)
}

// All parses the manifests that [Files] lists. Like kubelet, it skips invalid manifests.
func All(host fs.FS) (pods []*Pod, err error) {
	names, err := Files(host)
	for _, name := range names {
		if p, err := Read(host, name); err == nil {
			pods = append(pods, p)
		}
	}
	return pods, err
}

// Files returns the paths of the manifests that kubelet may run. It searches [Dir] and kubelet's configured staticPodPath.
func Files(host fs.FS) ([]string, error) {
	names, err := filesIn(host, Dir)
	if dir := cmp.Or(ReadKubelet(host).PodPath, Dir); err == nil && !isSame(host, dir, Dir) {
		var more []string
		more, err = filesIn(host, dir)
		names = append(names, more...)
	}
	return names, err
}

// isSame reports whether two paths refer to the same directory, possibly through a symlink or a bind mount.
func isSame(host fs.FS, a, b string) bool {
	first, firstErr := fs.Stat(host, path.Join(".", a))
	second, secondErr := fs.Stat(host, path.Join(".", b))
	return a == b || cmp.Or(firstErr, secondErr) == nil && os.SameFile(first, second)
}

// filesIn returns the paths of the files in dir. Like kubelet, it ignores subdirectories and hidden files. dir may also
// be a single file, or missing.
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

// readFile reads the file at an absolute path. It accepts only regular files, because reading a pipe might never end.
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
