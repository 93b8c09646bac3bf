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

// rollBack restores the old file and waits until kube-apiserver is ready with it, even if ctx is done. After restoring the
// file, it deletes the journal that records the unfinished change. It does so even if the apiserver does not become ready,
// because a later call could do nothing more.
func (c *rewrite) rollBack(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	c.Reporter.Doing("restore the old file")

	c.record.Stage = stageRestoring
	// Continue even if the journal cannot be updated. A later call can still resume the change, only more slowly.
	journalErr := c.copies.writeRecord(c.record)

	if err := c.restoreFile(); err != nil {
		return errors.Join(err, journalErr)
	}
	c.Reporter.Done("restored")

	return c.finishRollback(ctx)
}

// restoreFile puts the old file back, unless somebody else has modified the file since the change.
func (c *rewrite) restoreFile() error {
	data, err := textfile.Read(c.path)
	if err != nil {
		return err
	}

	switch sum(data) {
	case c.record.Old:
		return nil
	case c.record.New:
	default:
		return errors.Join(fmt.Errorf("%s was changed by somebody else, so the old version was not restored", c.path), c.cleanUp())
	}

	// Prefer the hard link to the old file, and fall back to the saved copy.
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

	return atomicfile.ReplaceName(c.path, old)
}

// finishRollback waits until kube-apiserver is ready with the restored file, and deletes the journal. If the failed change
// has already requested a restart, that restart may still be pending, and may start the apiserver with the new server
// list. finishRollback then requests another restart, even if the apiserver currently runs with the old list.
func (c *rewrite) finishRollback(ctx context.Context) error {
	g := goal{servers: c.record.From, old: c.record.Processes, acceptOldAfter: c.Now().Add(restartGrace)}

	var restartErr error
	if _, all := c.runsWith(ctx, g.servers); c.restarting || !all {
		restartErr = c.restart(ctx)
	}

	err := c.await(ctx, g, c.Timeout+restartGrace)
	if err != nil {
		err = fail.As(ErrTakenBack, errors.Join(restartErr, fmt.Errorf("the old file was restored, but %w", err)))
	}
	return errors.Join(err, c.cleanUp())
}

// runsWith reports whether some, and whether all, of the apiserver's processes run with the given servers.
func (c *rewrite) runsWith(ctx context.Context, servers []string) (some, all bool) {
	processes, _ := c.processes(ctx) // treat an error as if no process were running

	matching := 0
	for _, p := range processes {
		if SameServers(serversOf(p), servers) {
			matching++
		}
	}
	return matching > 0, matching > 0 && matching == len(processes)
}

// resume completes or reverts a change that a killed process left behind. It takes the lock first, in case that process
// is still running. The change may be old, so resume repeats the safety checks before it restores or restarts anything.
// If the apiserver is ready with the new list, the new list is kept.
func (c *rewrite) resume(ctx context.Context) error {
	if _, ok, err := c.copies.readRecord(); err != nil || !ok {
		return err
	}

	unlock, err := c.takeLock(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	// Read the journal again, because the previous lock holder may have finished the change.
	left, ok, err := c.copies.readRecord()
	if err != nil || !ok {
		return err
	}
	c.record = left
	c.restarting = true

	data, err := textfile.Read(c.path)
	if err != nil {
		return err
	}
	newRuns, _ := c.runsWith(ctx, left.To)

	switch checksum := sum(data); {
	case checksum == left.New && left.Stage == stageRestoring:
		if _, why := c.checkGoal(ctx, c.goal()); why == "" {
			return c.cleanUp()
		}
		return c.checkAndRollBack(ctx)
	case checksum == left.New:
		return c.complete(ctx)
	case checksum == left.Old && (left.Stage == stageRestoring || newRuns):
		if err := c.checkRestart(ctx, left.From); err != nil {
			return err
		}
		return c.finishRollback(ctx)
	}
	// Either the interrupted change never wrote the file, or somebody else has changed the file since. There is nothing to
	// undo.
	return c.cleanUp()
}

// complete finishes an interrupted change whose new file is already in place. It rolls back if the apiserver does not
// become ready.
func (c *rewrite) complete(ctx context.Context) error {
	var err error
	if _, all := c.runsWith(ctx, c.record.To); (c.Restart != nil || c.Revive != nil) && !all {
		if err := c.checkOthers(ctx); err != nil {
			return err // keep the journal file, so that a later call retries the interrupted change
		}
		err = c.restart(ctx)
	}
	if err == nil {
		err = c.await(ctx, c.goal(), c.Timeout)
	}
	if err == nil {
		return c.cleanUp()
	}

	if ctx.Err() != nil {
		return err // a later call resumes the change
	}
	return fail.As(ErrTakenBack, c.checkAndRollBack(ctx))
}

// checkAndRollBack rolls back an earlier process's change, after checking that a restart with the old servers is safe.
func (c *rewrite) checkAndRollBack(ctx context.Context) error {
	if err := c.checkRestart(ctx, c.record.From); err != nil {
		return err
	}
	return c.rollBack(ctx)
}

// checkRestart returns an error unless it is safe to restart the apiserver with the servers that it used before the
// change. If none of these servers responds, a rollback is useless. checkRestart then also deletes the journal file,
// because that record of an unfinished change would block all further changes.
func (c *rewrite) checkRestart(ctx context.Context, servers []string) error {
	answers := c.askAll(ctx, servers)
	if err := ctx.Err(); err != nil {
		return err
	}
	if !slices.ContainsFunc(answers, func(a answer) bool { return checkAnswer(a) == nil }) {
		err := fail.WithHint(fmt.Errorf("none of the old etcd servers is responding: %w", checkAnswer(answers[0])),
			"%s was not changed. Run %s with etcd servers that are responding", c.path, rewireCommand)
		return errors.Join(err, c.cleanUp())
	}

	if err := checkSameHistory(c.askAll(ctx, slices.Concat(c.record.From, c.record.To))); err != nil {
		return err
	}

	return c.checkOthers(ctx)
}
