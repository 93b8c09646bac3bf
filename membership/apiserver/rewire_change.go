package apiserver

import (
	"bytes"
	"context"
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
	// pause is the time between two checks.
	pause = time.Second
	// writeTime is longer than a write with its syncs takes, and shorter than the rest
	// of a lease that is being renewed.
	writeTime = 5 * time.Second
)

// rewrite is one change of a file, from the first check to the end.
type rewrite struct {
	Site
	file    *etcdservers.File // as it was approved
	path    string            // of the file itself, links resolved
	copies  copies
	servers []string // the new list
	content []byte   // the new content of the file
	lock    Lock
	record  record
	newest  int64 // newest revision that any server was seen to have
	// restarting is set once a restart may have been requested.
	restarting bool
}

// begin is prepare for a file that says how its apiserver is started. Its process is
// recognised by that.
func (s *Site) begin(f *etcdservers.File) (*rewrite, error) {
	if len(f.Args) == 0 {
		return nil, fail.WithHint(fail.Usagef("%s does not contain the command line of kube-apiserver, which etcdha needs to "+
			"recognize the running process", f.Path),
			"pass the systemd unit that reads this file")
	}
	return s.prepare(f)
}

// prepare sets the defaults.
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
	c.path, c.copies = path, copies{dir: c.Copies, file: path}
	if f.Form == etcdservers.StaticPod {
		err = c.copies.outside(filepath.Dir(f.Path), filepath.Dir(path))
	}
	if err != nil {
		return c, err
	}
	return c, c.copies.checkEarlier()
}

// unchanged returns an error if the file has changed since it was approved.
func (c *rewrite) unchanged() error {
	data, err := textfile.Read(c.path)
	if err != nil {
		return fmt.Errorf("cannot check whether the file has changed: %w", err)
	}
	if !bytes.Equal(data, c.file.Data()) {
		return fail.WithHint(fmt.Errorf("%s: %w", c.path, ErrChanged), "review the file, and repeat the command")
	}
	return nil
}

// restarted returns an error if somebody has changed the list in the file, and the apiserver still
// runs with the old one. kubelet restarts it by itself.
func (c *rewrite) restarted(ctx context.Context) error {
	if err := c.unchanged(); err != nil || c.file.Form == etcdservers.StaticPod {
		return err
	}
	if err := c.Serving(ctx, c.file); errors.Is(err, ErrOldList) {
		return fmt.Errorf("%s already lists these servers, but %w", c.file.Path, err)
	}
	return nil
}

// attempt sets the new list and content, and asks the servers.
func (c *rewrite) attempt(ctx context.Context, servers []string) (err error) {
	c.servers = servers
	if c.content, err = c.file.With(servers); err != nil {
		return err
	}
	if err := c.unchanged(); err != nil {
		return err
	}
	c.Reporter.Doing("check the etcd servers, using the apiserver's certificate")
	answers, err := c.askServers(ctx)
	if err != nil {
		return err
	}
	c.Reporter.Done("they belong to cluster " + formatID(answers.clusterID) + answers.unproven(c.file.Servers))
	return nil
}

// make makes the change, under the lock. It checks everything again, because others may
// have acted while this process waited for the lock.
func (c *rewrite) make(ctx context.Context) error {
	if err := c.permitted(ctx); err != nil {
		return err
	}
	before, err := c.processes(ctx)
	if err != nil {
		return err
	}
	if err := c.note(before); err != nil {
		return errors.Join(err, c.forget())
	}
	cause := c.apply(ctx)
	if cause == nil {
		return c.forget()
	}
	if c.unchanged() == nil && c.record.Stage == stagePrepared { // it was not even written
		return errors.Join(cause, c.forget())
	}
	if lost := c.lock.Held(0); lost != nil { // the old file has to come back all the same
		cause = fmt.Errorf("%w; also, %w. Without the lock, another apiserver may restart at the same time as this one", cause, lost)
	}
	if err := c.restore(ctx); err != nil {
		return fail.As(ErrTakenBack, fmt.Errorf("%w; restoring the old file also failed: %w", cause, err))
	}
	return fail.As(ErrTakenBack, fmt.Errorf("%w; the old file was restored, and kube-apiserver is ready again", cause))
}

// note keeps a copy of the file, and writes the record of the change.
func (c *rewrite) note(before []Process) error {
	c.Reporter.Doing("keep a copy of " + c.path)
	name, err := c.copies.keep(c.file.Data(), c.Now())
	if err != nil {
		return err
	}
	c.record = record{
		File: c.path, Copy: name, Spare: spareName(c.path), Stage: stagePrepared, Since: c.Now().UTC(),
		From: c.file.Servers, To: c.servers, Old: sum(c.file.Data()), New: sum(c.content), Processes: identities(before),
	}
	if err := c.copies.write(c.record); err != nil {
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
	// Restoring the old file from a hard link needs no disk space. Without hard links, it
	// is written again.
	_ = os.Link(c.path, c.record.Spare)
	if err := replace(c.path, c.content); err != nil {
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

// forget removes the record, and temporary files of this change and of killed ones.
func (c *rewrite) forget() error {
	_ = os.Remove(c.record.Spare) // a leftover is hidden, and harmless
	_ = atomicfile.Sweep(filepath.Dir(c.path))
	_ = atomicfile.Sweep(c.Copies)
	return errors.Join(c.copies.forget(), c.copies.prune())
}
