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
	// LockTTL is how long the lock outlives its holder. If the holder was killed after it
	// wrote a file, its apiserver will still restart, and looks ready until then. No other
	// apiserver may restart before that is over.
	LockTTL = DefaultTimeout + lastGrace
	// releaseTime bounds the release of a lock, which also ends by itself.
	releaseTime = 5 * time.Second
)

// Holder identifies the process that takes the lock.
type Holder struct {
	Who string // shown to others who wait for it
	// Owner is the same for all processes that change one file on one host. They exclude
	// each other by a local lock. If the lock in etcd already belongs to this owner, its
	// holder has died, and the lock is taken over at once.
	Owner string
}

// takeLock takes the local lock and then the lock in etcd, and waits for both. The
// returned function releases them. The lock outlives ctx, because an interrupted change
// has to be reverted under it.
func (c *rewrite) takeLock(ctx context.Context) (unlock func(), err error) {
	c.Reporter.Doing("wait for the lock, so that only one apiserver restarts at a time")
	host, owner, err := c.takeHost(ctx)
	if err != nil {
		return nil, fmt.Errorf("lock %s on this host: %w", c.path, err)
	}
	held, end := context.WithCancel(context.WithoutCancel(ctx))
	waits := context.AfterFunc(ctx, end)
	lock, err := c.Cluster.Lock(held, Holder{c.Who, owner}, func(holder string) { c.Reporter.Waiting("locked by " + holder) })
	if broken := !waits(); broken && err == nil {
		err = ctx.Err()
	}
	unlock = func() {
		if lock != nil {
			release(lock, ctx)
		}
		end()
		_ = host.Close() // the lock of the host ends with it
	}
	if err != nil {
		unlock()
		return nil, fmt.Errorf("lock the apiservers: %w", err)
	}
	c.lock = lock
	c.Reporter.Done("locked")
	return unlock, nil
}

// takeHost takes the local lock, which lasts until the returned file is closed. It also
// returns the name of the owner.
func (c *rewrite) takeHost(ctx context.Context) (host *os.File, owner string, err error) {
	if err := os.MkdirAll(c.Copies, 0o700); err != nil {
		return nil, "", err
	}
	f, err := filelock.Open(c.copies.owner(), os.O_RDWR|os.O_CREATE)
	for errors.Is(err, unix.EWOULDBLOCK) {
		c.Reporter.Waiting("another etcdha process is changing this file")
		if err := c.Sleep(ctx, pause); err != nil {
			return nil, "", err
		}
		f, err = filelock.Open(c.copies.owner(), os.O_RDWR|os.O_CREATE)
	}
	if err != nil {
		return nil, "", err
	}
	hostname, err := os.Hostname()
	if err == nil {
		owner, err = ownerOn(hostname, f)
	}
	if err != nil {
		return nil, "", errors.Join(err, f.Close())
	}
	return f, owner, nil
}

// ownerOn returns the name of the owner on a host. It has the name in the file, because two hosts can have the same
// hostname, and the hostname, because the clone of a virtual machine has the same file. Earlier versions locked without
// the hostname. Whose such a lock is cannot be known, so it has to expire.
func ownerOn(hostname string, f *os.File) (string, error) {
	name, err := nameIn(f)
	return name + "@" + hostname, err
}

// nameIn returns the name in the file, and creates a random one the first time.
func nameIn(f *os.File) (string, error) {
	name, err := io.ReadAll(f)
	if err != nil || len(name) > 0 {
		return string(name), err
	}
	made := rand.Text()
	if _, err = f.WriteString(made); err == nil {
		err = f.Sync()
	}
	if err != nil { // part of the name might not be unique
		return "", errors.Join(err, f.Truncate(0))
	}
	return made, nil
}

// release releases the lock. If that fails, the lock expires.
func release(lock Lock, ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer cancel()
	_ = lock.Release(ctx)
}
