package apiserver

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

const (
	// pollInterval is the delay between checks while waiting for an apiserver or a lock.
	pollInterval = time.Second

	// writeTime is the time allowed for writing and syncing a file. The lock must last at least this long before a write begins,
	// which is always true while its lease is being renewed.
	writeTime = 5 * time.Second
)

// rewrite holds the state of one change to an apiserver's file.
type rewrite struct {
	Site
	file        *etcdservers.File // the file as it was when the change was approved
	path        string            // the file's path with symbolic links resolved
	copies      copies
	servers     []string // the new server list
	content     []byte   // the new content of the file
	lock        Lock
	record      record
	maxRevision int64 // highest revision seen on any server so far

	// restarting is set once a restart may have been requested.
	restarting bool
}

// begin is like [Site.prepare], but requires the file to contain the apiserver's command line. The command line is needed to
// recognize the running process.
func (s *Site) begin(f *etcdservers.File) (*rewrite, error) {
	if len(f.Args) == 0 {
		return nil, fail.WithHint(fail.Usagef(
			"%s does not contain the command line of kube-apiserver, which etcdha needs to recognize the running process", f.Path),
			"pass the systemd unit that reads this file")
	}
	return s.prepare(f)
}

// prepare returns a rewrite for f with defaults filled in, and validates the copies directory.
func (s *Site) prepare(f *etcdservers.File) (*rewrite, error) {
	c := &rewrite{Site: *s, file: f}
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if c.Sleep == nil {
		c.Sleep = timer.Sleep
	}
	if c.Reporter == nil {
		c.Reporter = noReporter{}
	}

	path, err := filepath.EvalSymlinks(f.Path)
	if err != nil {
		return nil, fmt.Errorf("find the file: %w", err)
	}
	c.path = path
	c.copies = copies{dir: c.Copies, file: path}

	if f.Form == etcdservers.StaticPod {
		err = c.copies.checkOutside(filepath.Dir(f.Path), filepath.Dir(path))
	}
	return c, err
}

// checkUnchanged returns an error if the file has changed since it was approved.
func (c *rewrite) checkUnchanged() error {
	data, err := textfile.Read(c.path)
	if err != nil {
		return fmt.Errorf("cannot check whether the file has changed: %w", err)
	}

	if !bytes.Equal(data, c.file.Data()) {
		return fail.WithHint(fmt.Errorf("%s: %w", c.path, ErrChanged), "review the file, and repeat the command")
	}
	return nil
}

// checkRestarted returns an error if the file's server list was edited but the apiserver still runs with the old list.
// Static pods are exempt, because kubelet restarts them automatically.
func (c *rewrite) checkRestarted(ctx context.Context) error {
	if err := c.checkUnchanged(); err != nil || c.file.Form == etcdservers.StaticPod {
		return err
	}

	if err := c.Serving(ctx, c.file); errors.Is(err, ErrOldList) {
		return fmt.Errorf("%s already lists these servers, but %w", c.file.Path, err)
	}
	return nil
}

// plan computes the file's new content and checks that the new servers are usable.
func (c *rewrite) plan(ctx context.Context, servers []string) (err error) {
	c.servers = servers
	c.content, err = c.file.With(servers)
	if err != nil {
		return err
	}
	if err := c.checkUnchanged(); err != nil {
		return err
	}

	c.Reporter.Doing("check the etcd servers, using the apiserver's certificate")
	answers, err := c.checkServers(ctx)
	if err != nil {
		return err
	}
	c.Reporter.Done("they belong to cluster " + formatID(answers.clusterID) + answers.unverifiedNote(c.file.Servers))
	return nil
}

// execute makes the change, and rolls it back on failure. The caller holds the lock. All checks are repeated, because
// other processes may have acted while this process waited for the lock.
func (c *rewrite) execute(ctx context.Context) error {
	if err := c.checkSafe(ctx); err != nil {
		return err
	}

	before, err := c.processes(ctx)
	if err != nil {
		return err
	}
	if err := c.recordChange(before); err != nil {
		return errors.Join(err, c.cleanUp())
	}

	cause := c.apply(ctx)
	if cause == nil {
		return c.cleanUp()
	}
	if c.checkUnchanged() == nil && c.record.Stage == stagePrepared { // the file was never written, so no rollback is needed
		return errors.Join(cause, c.cleanUp())
	}

	// A lost lock is only added to the error. The rollback happens anyway.
	if lost := c.lock.Held(0); lost != nil {
		cause = fmt.Errorf("%w; also, %w. Without the lock, another apiserver may restart at the same time as this one", cause, lost)
	}
	if err := c.rollBack(ctx); err != nil {
		return fail.As(ErrTakenBack, fmt.Errorf("%w; restoring the old file also failed: %w", cause, err))
	}
	return fail.As(ErrTakenBack, fmt.Errorf("%w; the old file was restored, and kube-apiserver is ready again", cause))
}

// recordChange saves a copy of the file and writes the journal.
func (c *rewrite) recordChange(before []Process) error {
	c.Reporter.Doing("keep a copy of " + c.path)
	name, err := c.copies.save(c.file.Data(), c.Now())
	if err != nil {
		return err
	}

	c.record = record{
		File: c.path, Copy: name, Spare: spareName(c.path), Stage: stagePrepared, Since: c.Now().UTC(),
		From: c.file.Servers, To: c.servers, Old: sum(c.file.Data()), New: sum(c.content), Processes: identities(before),
	}
	if err := c.copies.writeRecord(c.record); err != nil {
		return err
	}

	c.Reporter.Done(c.copies.pathOf(name))
	return nil
}

// apply writes the file, and waits until the apiserver has restarted.
func (c *rewrite) apply(ctx context.Context) error {
	c.Reporter.Doing("write " + c.path)
	if err := c.lock.Held(writeTime); err != nil {
		return fmt.Errorf("write %s: %w", c.path, err)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	// Keep a hard link to the old file, so that a rollback needs no disk space. If linking fails, a rollback uses the
	// saved copy instead.
	_ = os.Link(c.path, c.record.Spare)
	if err := atomicfile.ReplaceName(c.path, c.content); err != nil {
		return fmt.Errorf("write %s: %w", c.path, err)
	}
	c.Reporter.Done("written")

	if err := c.restart(ctx); err != nil {
		return err
	}
	return c.await(ctx, c.goal(), c.Timeout)
}

// restart restarts the apiserver, unless kubelet does that.
func (c *rewrite) restart(ctx context.Context) error {
	if c.Restart == nil {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("restart kube-apiserver: %w", err)
	}

	c.restarting = true
	c.Reporter.Doing("restart kube-apiserver")

	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if err := c.Restart(ctx); err != nil {
		return fmt.Errorf("restart kube-apiserver: %w", err)
	}

	c.Reporter.Done("restarted")
	return nil
}

// cleanUp deletes the journal, the oldest copies, and temporary files left by this change or by interrupted changes.
func (c *rewrite) cleanUp() error {
	_ = os.Remove(c.record.Spare) // a leftover hard link is hidden and harmless
	_ = atomicfile.Sweep(filepath.Dir(c.path))
	_ = atomicfile.Sweep(c.Copies)
	return errors.Join(c.copies.removeRecord(), c.copies.prune())
}

// spareName returns a random hidden path in the same directory as path. A hard link there preserves the old file during a change.
func spareName(path string) string {
	return filepath.Join(filepath.Dir(path), "."+rand.Text()+".old")
}
