package provision

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/textfile"
)

// A NodeFile is a file that is copied from an existing control-plane node to a new node. Only root can read the copy.
type NodeFile struct {
	Path    string
	Content []byte
	Sum     string // SHA-256 of the content
	Mode    fs.FileMode

	// Parents maps each parent directory to its mode. The mode is used if the directory must be created.
	Parents map[string]fs.FileMode

	// IsPerHost means that a host keeps its own version of the file.
	IsPerHost bool
}

func readNodeFiles() (files []NodeFile, omitted []string, _ error) {
	found, err := kubeadm.FindJoinFiles("/")
	if err != nil {
		return nil, nil, err
	}

	for _, name := range slices.Concat(found.Shared, found.PerHost) {
		f, err := readNodeFile(name)
		if err != nil {
			return nil, nil, err
		}
		f.IsPerHost = slices.Contains(found.PerHost, name)
		files = append(files, f)
	}
	return files, found.Omitted, nil
}

func readNodeFile(name string) (NodeFile, error) {
	info, err := os.Stat(name)
	if err != nil {
		return NodeFile{}, err
	}
	f := NodeFile{Path: name, Mode: info.Mode() & 0o700, Parents: make(map[string]fs.FileMode)}

	for dir := filepath.Dir(name); dir != "/"; dir = filepath.Dir(dir) {
		parent, err := os.Stat(dir)
		if err != nil {
			return f, err
		}
		f.Parents[dir] = parent.Mode() & 0o755
	}

	f.Content, err = textfile.Read(name)
	if err != nil {
		return f, err
	}
	f.Sum, err = sumOf(name)
	return f, err
}

// NodeFilePlan lists the files that [PrepareNode] will write, and the existing files that it will set aside.
type NodeFilePlan struct{ Written, Replaced []string }

// planNodeFiles returns the files that this host needs. It compares only checksums, so the host receives no secrets
// before the user approves the plan.
func (*Local) planNodeFiles(_ context.Context, files []NodeFile) (plan NodeFilePlan, _ error) {
	for _, f := range files {
		isNeeded, err := f.isNeeded()
		if err != nil {
			return plan, err
		}
		if !isNeeded {
			continue
		}

		plan.Written = append(plan.Written, f.Path)
		if _, err := os.Lstat(f.Path); err == nil {
			plan.Replaced = append(plan.Replaced, f.Path)
		}
	}
	return plan, nil
}

// isNeeded reports whether this host lacks the file, or has a version that it cannot keep.
func (f NodeFile) isNeeded() (bool, error) {
	sum, err := sumOf(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, fail.WithHint(err, "the control plane needs a file at %s: move away what is there", f.Path)
	}
	return sum != f.Sum && !f.IsPerHost, nil
}

// install writes the file if it is needed. An existing file is first renamed by appending the given suffix.
func (f NodeFile) install(suffix string) error {
	isNeeded, err := f.isNeeded()
	if err != nil || !isNeeded {
		return err
	}

	if err := f.makeParents(); err != nil {
		return err
	}
	if err := setAside(suffix, f.Path); err != nil {
		return err
	}
	return writeFile(f.Path, f.Content, f.Mode)
}

// makeParents creates the missing parent directories of the file. It does not change existing directories.
func (f NodeFile) makeParents() error {
	for _, dir := range slices.Sorted(maps.Keys(f.Parents)) {
		if fileutil.Exist(dir) {
			continue
		}

		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		if err := os.Chmod(dir, f.Parents[dir]); err != nil {
			return err
		}
		if err := atomicfile.SyncDir(filepath.Dir(dir)); err != nil {
			return err
		}
	}
	return nil
}
