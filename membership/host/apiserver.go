package host

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// Root is the root of this host.
var Root fs.FS = os.DirFS("/")

// StoppedAPIServer is where runbooks keep the manifest of an apiserver that must not run.
const StoppedAPIServer = "/etc/kubernetes/kube-apiserver.yaml"

// FindAPIServer returns the file of the apiserver on this host, also if that is stopped, or nil if there is none, if it cannot be read, or if
// there are several that use other servers.
func FindAPIServer() (found *etcdservers.File) {
	names, err := etcdservers.Find(Root)
	if err == nil && len(names) == 0 {
		names = []string{StoppedAPIServer}
	}
	for _, name := range names {
		f, err := ReadServers(name)
		if err != nil || len(f.Servers) == 0 {
			continue
		}
		if found != nil && !slices.Equal(found.Servers, f.Servers) {
			return nil
		}
		found = f
	}
	return found
}

// ReadServers reads a file by its absolute path. An error of a refusal gets a hint.
func ReadServers(name string) (*etcdservers.File, error) {
	f, err := etcdservers.Read(Root, name)
	if missing, ok := err.(*fs.PathError); ok { //nolint:errorlint // a wrapped one has a message of its own
		err = &fs.PathError{Op: missing.Op, Path: name, Err: missing.Err} // a path of fs.FS has no slash
	}
	return f, WithRemedy(err)
}

// WithRemedy adds the remedy of an [etcdservers.Refusal] as a hint, and marks a missing file or list as a usage error.
func WithRemedy(err error) error {
	if refusal, ok := errors.AsType[*etcdservers.Refusal](err); ok {
		return fail.WithHint(err, "%s", refusal.Instead)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, etcdservers.ErrNotFound) {
		return fail.As(fail.ErrUsage, err)
	}
	return err
}
