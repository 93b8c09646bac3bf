package apiserver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/filelock"
)

const (
	// LockTTL is how long the lock lasts after its holder dies. It is long enough for a whole apiserver restart. If the
	// holder is killed just after editing the apiserver's configuration file, that apiserver still looks ready but is
	// about to restart. No other apiserver may restart until that restart has finished.
	LockTTL = DefaultTimeout + restartGrace

	// releaseTimeout limits the attempt to release a lock. An unreleased lock expires by itself.
	releaseTimeout = 5 * time.Second
)

// Holder identifies the process that takes the lock.
type Holder struct {
	Who string // name shown to other processes that wait for the lock

	// Owner identifies the host and the file being changed. A local lock ensures that only one process at a time uses a
	// given Owner. If the lock in etcd already has the same Owner, its holder must have died, so the lock is taken over
	// immediately.
	Owner string
}

// takeLock acquires the local lock and then the lock in etcd, waiting as needed. The returned function releases both.
// The locks stay held after ctx is done, because a canceled change must be rolled back under them.
func (c *rewrite) takeLock(ctx context.Context) (unlock func(), err error) {
	c.Reporter.Doing("wait for the lock, so that only one apiserver restarts at a time")
	lockFile, owner, err := c.takeLocalLock(ctx)
	if err != nil {
		return nil, fmt.Errorf("lock %s on this host: %w", c.path, err)
	}

	// Let ctx cancel the wait for the lock, but not the lock once it is acquired.
	lockCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, cancel)
	lock, err := c.Cluster.Lock(lockCtx, Holder{c.Who, owner}, func(holder string) { c.Reporter.Waiting("locked by " + holder) })
	canceled := !detach()
	if canceled && err == nil {
		err = ctx.Err()
	}

	unlock = func() {
		if lock != nil {
			release(lock, ctx)
		}
		cancel()
		_ = lockFile.Close() // closing the file releases the local lock
	}
	if err != nil {
		unlock()
		return nil, fmt.Errorf("lock the apiservers: %w", err)
	}

	c.lock = lock
	c.Reporter.Done("locked")
	return unlock, nil
}

// takeLocalLock acquires the local lock, which lasts until the returned file is closed. It also returns the value for
// [Holder.Owner].
func (c *rewrite) takeLocalLock(ctx context.Context) (lockFile *os.File, owner string, err error) {
	if err := os.MkdirAll(c.Copies, 0o700); err != nil {
		return nil, "", err
	}

	f, err := filelock.Open(c.copies.lockPath(), os.O_RDWR|os.O_CREATE)
	for errors.Is(err, unix.EWOULDBLOCK) {
		c.Reporter.Waiting("another etcdha process is changing this file")
		if err := c.Sleep(ctx, pollInterval); err != nil {
			return nil, "", err
		}
		f, err = filelock.Open(c.copies.lockPath(), os.O_RDWR|os.O_CREATE)
	}
	if err != nil {
		return nil, "", err
	}

	hostname, err := os.Hostname()
	if err == nil {
		owner, err = ownerName(hostname, f)
	}
	if err != nil {
		return nil, "", errors.Join(err, f.Close())
	}
	return f, owner, nil
}

// ownerName returns the name under which this host holds the lock in etcd. The name combines the hostname with the random
// ID in the local lock file f. Both parts are needed: two hosts can share a hostname, and cloned virtual machines have the
// same ID.
func ownerName(hostname string, f *os.File) (string, error) {
	name, err := readOrCreateID(f)
	return name + "@" + hostname, err
}

// readOrCreateID returns the ID stored in the lock file. If the file is empty, it stores a new random ID first.
func readOrCreateID(f *os.File) (string, error) {
	name, err := io.ReadAll(f)
	if err != nil || len(name) > 0 {
		return string(name), err
	}

	id := rand.Text()
	_, err = f.WriteString(id)
	if err == nil {
		err = f.Sync()
	}
	if err != nil { // discard a partially written ID, which might not be unique
		return "", errors.Join(err, f.Truncate(0))
	}
	return id, nil
}

// release releases the lock. If that fails, the lock expires.
func release(lock Lock, ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_ = lock.Release(ctx)
}
