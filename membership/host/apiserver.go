package host

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// Root is the root of this host.
var Root fs.FS = os.DirFS("/")

// StoppedAPIServer is where [Control.Stop] keeps the manifest of an apiserver that must not run.
const StoppedAPIServer = staticpod.AsideDir + "/kube-apiserver.yaml"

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

// IsStacked reports whether an apiserver uses only the etcd of its own host.
func IsStacked(f *etcdservers.File) bool {
	return !slices.ContainsFunc(f.Servers, func(url string) bool { return !IsLocal(url) })
}

// APIServerReady returns nil if the apiserver of this host is ready, and else the reason.
func APIServerReady(ctx context.Context, f *etcdservers.File) error {
	return apiserver.NewProber(f).Ready(ctx, apiserver.OwnAddress(f))
}

// AwaitAPIServer waits until the apiserver of this host is ready.
func (c *Control) AwaitAPIServer(ctx context.Context, f *etcdservers.File) error {
	quiet, began := *c, c.Now()
	quiet.Waiting = func(why string) { c.Waiting(timer.Reason("kube-apiserver is not ready yet", why, c.Now().Sub(began))) }
	return quiet.await(ctx, OnlyAPIServer(ctx), func() (string, error) {
		if err := APIServerReady(ctx, f); err != nil {
			return err.Error(), nil //nolint:nilerr // it is the reason to wait
		}
		return "", nil
	})
}

// AwaitControllers waits until kube-controller-manager and kube-scheduler run, if this host has them.
func (c *Control) AwaitControllers(ctx context.Context) error {
	for _, p := range APIServer(ctx)[1:] {
		s, _ := p.manager.state(ctx) // without a runtime that answers, only the manifest is known
		if !s.exists {
			continue
		}
		if err := c.awaitStart(ctx, p, s); err != nil {
			return err
		}
	}
	return nil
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
