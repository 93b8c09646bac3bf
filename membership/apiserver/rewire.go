package apiserver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

const (
	// DefaultTimeout is how long an apiserver may take to become ready after its file has changed. kubelet needs up to
	// 20 s to notice the change. The old process needs up to 30 s to exit, or more if it drains connections. The new
	// process needs a minute to start.
	DefaultTimeout = 3 * time.Minute

	// DefaultCopies is the default directory for saved copies of edited files. All its parent directories must belong
	// to root, because root restores configuration files from these copies.
	DefaultCopies = "/var/lib/etcdha-apiserver"
)

// Site represents the host of one apiserver. It holds everything needed to change that apiserver's server list.
type Site struct {
	Host    Host
	Prober  Prober
	Dialer  Dialer  // uses the apiserver's certificates
	Cluster Cluster // provides the lock and the member list

	// Own is the address of the apiserver on this host, such as 127.0.0.1:6443.
	Own string

	// Others are the addresses of the other apiservers of the cluster.
	Others []string

	// Restart restarts the apiserver so that it reads its file again. It returns once the old process has exited or is
	// certain to exit. It is nil if kubelet restarts the apiserver.
	Restart func(context.Context) error

	// Revive restarts an apiserver that was not ready before the change. It is optional, and is used only if Restart is nil. kubelet
	// would normally restart the apiserver. However, a newly started kubelet ignores changed manifests until it has reached an
	// apiserver.
	Revive func(context.Context) error

	// Recheck is an optional last check of the current membership. It is called under the lock, before anything is
	// written. An error aborts the rewiring.
	Recheck func(*Membership) error

	// Copies is the directory for saved copies and for the journal of an unfinished change. It must not be kubelet's
	// manifest directory.
	Copies string

	Timeout time.Duration // how long to wait for the apiserver; default: DefaultTimeout
	Who     string        // name shown to other processes that wait for the lock
	Now     func() time.Time
	Sleep   func(context.Context, time.Duration) error // default: a timer

	// Reporter receives progress updates. It may be nil.
	Reporter Reporter
}

// Reporter shows the progress of a rewiring to the user.
type Reporter interface {
	// Doing is called when a stage begins, with a description such as "wait for the lock".
	Doing(stage string)

	// Waiting is called with the reason for waiting, before each new check.
	Waiting(why string)

	// Done is called when a stage succeeds, with a result such as "ready after 12s, process 4711".
	Done(result string)
}

type noReporter struct{}

func (noReporter) Doing(string)   {}
func (noReporter) Waiting(string) {}
func (noReporter) Done(string)    {}

// ErrChanged means that the apiserver's configuration file was modified after the caller read it. The new server list was
// approved on the basis of the earlier content.
var ErrChanged = errors.New("the file has changed since it was read")

// ErrTakenBack marks a failure that occurred after the file was written and caused a rollback. The rollback itself may
// have failed too. The apiserver may have restarted.
var ErrTakenBack = errors.New("the change was rolled back")

// Rewire writes a new server list to the apiserver's configuration file, and waits until a new apiserver process with that
// list is ready. f holds the file's content at the time when the change was approved. If the file has changed since, Rewire
// returns [ErrChanged].
//
// If the file already lists the same servers in any order, Rewire changes nothing. It returns [ErrOldList] if the
// apiserver has not been restarted with that list. For a kubeadm configuration, which no running process reads, Rewire
// is the same as [Site.Write].
//
// After an error, the old file is in place and the apiserver was seen ready with it, unless the error says otherwise. A
// refusal matches [fail.ErrUnsafe]. A failure that may have restarted the apiserver matches [ErrTakenBack]. If ctx is
// done before the new process is ready, Rewire restores the old file before it returns.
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
	// Reset the restart function, because c.resume may have replaced it with s.Revive.
	c.Restart = s.Restart

	if SameServers(f.Servers, servers) {
		return c.checkRestarted(ctx)
	}
	if err := c.plan(ctx, servers); err != nil {
		return err
	}

	unlock, err := c.takeLock(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	return c.execute(ctx)
}

// Try returns an error if Rewire would be refused now. It checks the servers and the members, and looks for another
// apiserver that is ready. It changes nothing and takes no lock.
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
		return c.checkRestarted(ctx)
	}

	if err := c.plan(ctx, servers); err != nil {
		return err
	}
	return c.checkSafe(ctx)
}

// Interrupted reports whether a call of Rewire has left an unfinished change for [Site.Resume] to handle. The process that
// made the call was killed or is still running. Interrupted also returns the server list from before the change. The
// caller may need that list to reach etcd, because all servers in the new list may be gone.
func (s *Site) Interrupted(f *etcdservers.File) (before []string, left bool, err error) {
	c, err := s.prepare(f)
	if err != nil {
		return nil, false, err
	}

	r, left, err := c.copies.readRecord()
	return r.From, left, err
}

// A Rewiring is an unfinished change of the server list.
type Rewiring struct {
	Since     time.Time
	From, To  []string
	IsRunning bool // the process that makes the change is still running
}

// Unfinished returns the details of the change that [Site.Interrupted] reports. It returns nil if there is no such
// change or the journal cannot be read.
func (s *Site) Unfinished(f *etcdservers.File) *Rewiring {
	c, err := s.prepare(f)
	if err != nil {
		return nil
	}
	if _, left, _ := c.copies.readRecord(); !left {
		return nil
	}

	// The change is still running if another process holds the local lock.
	lock, err := filelock.Share(c.copies.lockPath())
	isRunning := errors.Is(err, unix.EWOULDBLOCK)
	if err == nil {
		defer lock.Close()
	}

	r, left, _ := c.copies.readRecord() // read again, because the change may have finished meanwhile
	if !left {
		return nil
	}
	return &Rewiring{Since: r.Since, From: r.From, To: r.To, IsRunning: isRunning}
}

// Write writes a new server list to the file, without locking and without restarting the apiserver. It saves a copy of
// the old file, unless Copies is empty.
func (s *Site) Write(f *etcdservers.File, servers []string) error {
	c, err := s.prepare(f)
	if err != nil || SameServers(f.Servers, servers) {
		return err
	}

	content, err := f.With(servers)
	if err != nil {
		return err
	}
	if err := c.checkUnchanged(); err != nil {
		return err
	}

	if c.Copies != "" {
		if _, err := c.copies.save(f.Data(), c.Now()); err != nil {
			return err
		}
	}

	if err := atomicfile.ReplaceFile(c.path, content); err != nil {
		return fmt.Errorf("write %s: %w", f.Path, err)
	}
	return nil
}

// Previous returns the server list from the newest saved copy whose list differs from the current list.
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

	return nil, fail.Usagef(
		"cannot find the previous server list: directory %s has no copy of %s whose server list differs from the current one",
		c.Copies, f.Path)
}

// Resume finishes an interrupted Rewire, and may modify the file in doing so. The new list is kept if the apiserver
// becomes ready with it in time. Otherwise the old file is restored. Resume takes the lock only if there is an
// unfinished change. Rewire always resumes such a change first.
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
