package apiserver

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

const (
	// DefaultTimeout is how long an apiserver may take from the change of its file
	// until it is ready: kubelet needs up to 20 s to see a change, the old process
	// up to 30 s to end, or more where it drains, and the new one a minute to start.
	DefaultTimeout = 3 * time.Minute
	// DefaultCopies is where copies of changed files are kept. Root installs their text, so only root may own the directories above.
	DefaultCopies = "/var/lib/etcdha-apiserver"
)

// Site is the host of one apiserver, with everything that a change of its list needs.
type Site struct {
	Host    Host
	Prober  Prober
	Dialer  Dialer  // with the certificates of the file
	Cluster Cluster // for the lock
	// Own is the address of the apiserver on this host, such as 127.0.0.1:6443.
	Own string
	// Others are the addresses of the other apiservers of the cluster.
	Others []string
	// Restart makes the apiserver read its file. It returns when the old process has
	// ended, or is certain to end. It is nil where kubelet restarts the apiserver.
	Restart func(context.Context) error
	// Revive is used in place of a nil Restart if the apiserver is not ready before the change. A kubelet that
	// has not reached an apiserver since it started ignores a changed manifest. May be nil.
	Revive func(context.Context) error
	// Recheck is called under the lock, with the present members, before anything is
	// written. An error ends the rewiring. May be nil.
	Recheck func(*Membership) error
	// Copies is the directory for copies and for the record of an unfinished change. It
	// must not be the directory of the manifests.
	Copies  string
	Timeout time.Duration // default: DefaultTimeout
	Who     string        // shown to others who wait for the lock
	Now     func() time.Time
	Sleep   func(context.Context, time.Duration) error // default: a timer
	// Reporter receives the progress. May be nil.
	Reporter Reporter
}

// Reporter shows people the progress of a rewiring.
type Reporter interface {
	// Doing is called when a stage begins: "wait for the lock".
	Doing(stage string)
	// Waiting is called with the reason for waiting, before each new check.
	Waiting(why string)
	// Done is called with the result of a stage: "ready after 12s, process 4711". It is
	// not called for a stage that fails.
	Done(result string)
}

type noReporter struct{}

func (noReporter) Doing(string)   {}
func (noReporter) Waiting(string) {}
func (noReporter) Done(string)    {}

// ErrChanged means that the file has changed since somebody approved the new list.
var ErrChanged = errors.New("the file has changed since it was read")

// ErrTakenBack marks a failure after the file was written. The old file was restored,
// or restoring it failed too. The apiserver may have restarted.
var ErrTakenBack = errors.New("the change was rolled back")

// Rewire writes another list to the file, and returns when a new process with that
// list is ready. f is the file as it was approved; if it has changed since, the error
// is an [ErrChanged]. If only the order of the servers differs, nothing is changed, and it is
// an [ErrOldList] if somebody has changed the file without restarting the apiserver. No
// process reads kubeadm's configuration, so for that Rewire is the same as [Site.Write].
//
// After an error, the old file is in place and the apiserver was seen ready with it,
// unless the error says otherwise. A refusal is a [fail.ErrUnsafe]. A failure that may
// have restarted the apiserver is an [ErrTakenBack]. If ctx ends before the new process
// is ready, the old file is restored, and Rewire returns only after that.
func (s *Site) Rewire(ctx context.Context, f *etcdservers.File, servers []string) error {
	if f.Form == etcdservers.KubeadmConfig {
		return s.Write(f, servers)
	}
	c, err := s.begin(f)
	if err != nil {
		return err
	}
	if err := c.resume(ctx); err != nil {
		return fmt.Errorf("cannot resume an earlier change that was interrupted: %w", err)
	}
	c.Restart = s.Restart // an apiserver that resume had to revive is left to kubelet again
	if SameServers(f.Servers, servers) {
		return c.restarted(ctx)
	}
	if err := c.attempt(ctx, servers); err != nil {
		return err
	}
	unlock, err := c.takeLock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	return c.make(ctx)
}

// Try reports whether Rewire would be refused now. It asks the servers and the members,
// and looks for another apiserver that is ready. It changes nothing and takes no lock.
func (s *Site) Try(ctx context.Context, f *etcdservers.File, servers []string) error {
	same := SameServers(f.Servers, servers)
	if f.Form == etcdservers.KubeadmConfig {
		if same {
			return nil
		}
		_, err := f.With(servers)
		return err
	}
	c, err := s.begin(f)
	if err != nil {
		return err
	}
	if same {
		return c.restarted(ctx)
	}
	if err := c.attempt(ctx, servers); err != nil {
		return err
	}
	return c.permitted(ctx)
}

// Interrupted reports whether there is a record of an unfinished Rewire, which was
// killed or still runs, so that [Site.Resume] has something to do. If so, it also returns
// the old list: all servers of the new one may be gone.
func (s *Site) Interrupted(f *etcdservers.File) (before []string, left bool, err error) {
	c, err := s.prepare(f)
	if err != nil {
		return nil, false, err
	}
	r, left, err := c.copies.record()
	return r.From, left, err
}

// A Rewiring is a change of the list that has not finished.
type Rewiring struct {
	Since     time.Time
	From, To  []string
	IsRunning bool // its process has not ended
}

// Unfinished returns the change that [Site.Interrupted] reports, or nil. It also returns nil if the record cannot be read.
func (s *Site) Unfinished(f *etcdservers.File) *Rewiring {
	c, err := s.prepare(f)
	if err != nil {
		return nil
	}
	if _, left, _ := c.copies.record(); !left {
		return nil
	}
	isRunning := false
	for _, dir := range []string{c.Copies, earlierCopies} {
		lock, err := filelock.Share(filepath.Join(dir, filepath.Base(c.copies.owner())))
		if isRunning = isRunning || errors.Is(err, unix.EWOULDBLOCK); err == nil {
			defer lock.Close()
		}
	}
	r, left, _ := c.copies.record() // it may have finished meanwhile
	if !left {
		return nil
	}
	return &Rewiring{Since: r.Since, From: r.From, To: r.To, IsRunning: isRunning}
}

// Write writes another list to the file, without a lock and without a restart. It
// keeps a copy, unless Copies is "".
func (s *Site) Write(f *etcdservers.File, servers []string) error {
	c, err := s.prepare(f)
	if err != nil || SameServers(f.Servers, servers) {
		return err
	}
	content, err := f.With(servers)
	if err != nil {
		return err
	}
	if err := c.unchanged(); err != nil {
		return err
	}
	if c.Copies != "" {
		if _, err := c.copies.keep(f.Data(), c.Now()); err != nil {
			return err
		}
	}
	if err := ReplaceFile(c.path, content); err != nil {
		return fmt.Errorf("write %s: %w", f.Path, err)
	}
	return nil
}

// Previous returns the list of the newest copy whose servers differ from the file.
func (s *Site) Previous(f *etcdservers.File) ([]string, error) {
	c, err := s.prepare(f)
	if err != nil {
		return nil, err
	}
	names, err := c.copies.list()
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		data, err := c.copies.read(name)
		if err != nil {
			return nil, err
		}
		old, err := f.Holding(data)
		if err == nil && old.Path == f.Path && !SameServers(old.Servers, f.Servers) {
			return old.Servers, nil
		}
	}
	err = fail.Usagef("cannot find the previous server list: "+
		"directory %s has no copy of %s whose server list differs from the current one", c.Copies, f.Path)
	return nil, c.copies.nameUntrusted(err)
}

// Resume completes a change whose Rewire was killed. If the apiserver is ready with the
// new list, or becomes ready in time, the change stays; otherwise the old file is
// restored. Resume takes the lock only if there is such a change. Rewire calls it
// first. It may change the file.
func (s *Site) Resume(ctx context.Context, f *etcdservers.File) error {
	if f.Form == etcdservers.KubeadmConfig {
		return nil
	}
	c, err := s.begin(f)
	if err != nil {
		return err
	}
	return c.resume(ctx)
}
