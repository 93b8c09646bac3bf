package apiserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// restore puts the old file back and waits until kube-apiserver is ready with it, even
// if ctx has ended. Once the old file is back, the record is removed, ready or not:
// etcdha can do nothing more.
func (c *rewrite) restore(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	c.Reporter.Doing("restore the old file")
	c.record.Stage = stageRestoring
	// If this write fails, a later call still finds out what to do, only more slowly.
	noted := c.copies.write(c.record)
	if err := c.putBack(); err != nil {
		return errors.Join(err, noted)
	}
	c.Reporter.Done("restored")
	return c.settle(ctx)
}

// putBack restores the old file.
func (c *rewrite) putBack() error {
	data, err := textfile.Read(c.path)
	if err != nil {
		return err
	}
	switch sum(data) {
	case c.record.Old:
		return nil
	case c.record.New:
	default:
		return errors.Join(fmt.Errorf("%s was changed by somebody else, so the old version was not restored", c.path), c.forget())
	}
	if spare, err := textfile.Read(c.record.Spare); err == nil && sum(spare) == c.record.Old {
		if err := os.Rename(c.record.Spare, c.path); err == nil {
			return atomicfile.SyncDir(filepath.Dir(c.path))
		}
	}
	old, err := c.copies.read(c.record.Copy)
	if err != nil {
		return err
	}
	if sum(old) != c.record.Old {
		return fmt.Errorf("the old version of %s was not restored: its saved copy %s has changed since it was written",
			c.path, c.copies.pathOf(c.record.Copy))
	}
	return replace(c.path, old)
}

// settle waits until kube-apiserver is ready with the old file, which is in place. If a
// restart was requested, it requests another one, whatever runs now: the first may
// still be queued, with the new list.
func (c *rewrite) settle(ctx context.Context) error {
	g := goal{servers: c.record.From, old: c.record.Processes, staying: c.Now().Add(lastGrace)}
	var restarted error
	if _, all := c.runWith(ctx, g.servers); c.restarting || !all {
		restarted = c.restart(ctx)
	}
	err := c.await(ctx, g, c.Timeout+lastGrace)
	if err != nil {
		err = fail.As(ErrTakenBack, errors.Join(restarted, fmt.Errorf("the old file was restored, but %w", err)))
	}
	return errors.Join(err, c.forget())
}

// runWith reports whether some and whether all processes of the apiserver have the list.
func (c *rewrite) runWith(ctx context.Context, servers []string) (some, all bool) {
	processes, _ := c.processes(ctx) // after an error, none is known
	others := slices.DeleteFunc(slices.Clone(processes), func(p Process) bool { return SameServers(serversOf(p), servers) })
	some = len(others) < len(processes)
	return some, some && len(others) == 0
}

// resume completes or reverts the change of a killed process. It takes the lock first,
// which a process that still runs would hold. The change may be old, so resume checks
// again before it restores or restarts anything. If the apiserver is ready with the new
// list, that stays.
func (c *rewrite) resume(ctx context.Context) error {
	if _, ok, err := c.copies.record(); err != nil || !ok {
		return err
	}
	unlock, err := c.takeLock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	left, ok, err := c.copies.record()
	if err != nil || !ok {
		return err
	}
	c.record, c.restarting = left, true
	data, err := textfile.Read(c.path)
	if err != nil {
		return err
	}
	newRuns, _ := c.runWith(ctx, left.To)
	switch now := sum(data); {
	case now == left.New && left.Stage == stageRestoring:
		if _, why := c.settled(ctx, c.goal()); why == "" {
			return c.forget()
		}
		return c.takeBack(ctx)
	case now == left.New:
		return c.complete(ctx)
	case now == left.Old && (left.Stage == stageRestoring || newRuns):
		if err := c.checkRestart(ctx, left.From); err != nil {
			return err
		}
		return c.settle(ctx)
	}
	return c.forget() // nothing was written yet, or somebody else has changed the file since
}

// complete finishes a change whose file was written, or reverts it.
func (c *rewrite) complete(ctx context.Context) error {
	var err error
	if _, all := c.runWith(ctx, c.record.To); (c.Restart != nil || c.Revive != nil) && !all {
		if err := c.checkOthers(ctx); err != nil {
			return err // the record stays, so that a later call tries again
		}
		err = c.restart(ctx)
	}
	if err == nil {
		err = c.await(ctx, c.goal(), c.Timeout)
	}
	if err == nil {
		return c.forget()
	}
	if ctx.Err() != nil {
		return err // the next call continues
	}
	return fail.As(ErrTakenBack, c.takeBack(ctx))
}

// takeBack is restore for a change of an earlier process.
func (c *rewrite) takeBack(ctx context.Context) error {
	if err := c.checkRestart(ctx, c.record.From); err != nil {
		return err
	}
	return c.restore(ctx)
}

// checkRestart returns an error unless the apiserver may restart with these servers. If
// none of them answers, restoring their list is useless. The record is then removed,
// because it would block every other list.
func (c *rewrite) checkRestart(ctx context.Context, servers []string) error {
	answers := c.askAll(ctx, servers)
	if err := ctx.Err(); err != nil {
		return err
	}
	if !slices.ContainsFunc(answers, func(a answer) bool { return checkAnswer(a) == nil }) {
		err := fail.WithHint(fmt.Errorf("none of the old etcd servers is responding: %w", checkAnswer(answers[0])),
			"%s was not changed. Run etcdha apiserver rewire with etcd servers that are responding", c.path)
		return errors.Join(err, c.forget())
	}
	if err := sameHistory(c.askAll(ctx, slices.Concat(c.record.From, c.record.To))); err != nil {
		return err
	}
	return c.checkOthers(ctx)
}
