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

// Root is the root file system of this host.
var Root fs.FS = os.DirFS("/")

// StoppedAPIServer is where [Control.Stop] keeps the manifest of an apiserver that must not run.
const StoppedAPIServer = staticpod.AsideDir + "/kube-apiserver.yaml"

// FindAPIServer returns the manifest or unit of this host's apiserver, even if the apiserver is stopped. It returns nil
// if no such file can be read, or if several files list different etcd servers.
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

// APIServerReady returns nil if this host's apiserver is ready. Otherwise, the error says why it is not.
func APIServerReady(ctx context.Context, f *etcdservers.File) error {
	return apiserver.NewProber(f).Ready(ctx, apiserver.OwnAddress(f))
}

// AwaitAPIServer waits until the apiserver of this host is ready.
func (c *Control) AwaitAPIServer(ctx context.Context, f *etcdservers.File) error {
	quiet := *c
	began := c.Now()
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
		// Ignore the error. Only s.exists is tested here, and it says whether a manifest exists even if the container
		// runtime does not answer.
		s, _ := p.manager.state(ctx)
		if !s.exists {
			continue
		}
		if err := c.awaitStart(ctx, p, s); err != nil {
			return err
		}
	}
	return nil
}

// ReadServers reads the list of etcd servers from an apiserver's manifest or unit file. name must be an absolute path.
// ReadServers applies [WithRemedy] to any error that it returns.
func ReadServers(name string) (*etcdservers.File, error) {
	f, err := etcdservers.Read(Root, name)
	if missing, ok := err.(*fs.PathError); ok { //nolint:errorlint // a wrapped one has a message of its own
		err = &fs.PathError{Op: missing.Op, Path: name, Err: missing.Err} // fs.FS omits the leading slash
	}
	return f, WithRemedy(err)
}

// WithRemedy makes an error more helpful to the user. err must come from reading an apiserver's list of etcd servers.
//
//   - If err is an [etcdservers.Refusal], WithRemedy adds the advice in its Instead field as a hint.
//   - If the apiserver's file is missing or lists no etcd servers, WithRemedy marks err as a usage error.
func WithRemedy(err error) error {
	if refusal, ok := errors.AsType[*etcdservers.Refusal](err); ok {
		return fail.WithHint(err, "%s", refusal.Instead)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, etcdservers.ErrNotFound) {
		return fail.As(fail.ErrUsage, err)
	}
	return err
}
