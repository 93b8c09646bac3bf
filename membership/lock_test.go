package membership_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership"
)

// longTTL is for locks that must survive a short suspension of the host.
const longTTL = 3 * membership.LockTTL

// The second of two operators learns who has the lock and since when, and gets it when
// the first one has finished.
func TestRealLock(t *testing.T) {
	t.Parallel()
	c, first := startCluster(t, 3, 0)
	second := connect(t, c.Config())
	endpoints := c.Config().Endpoints
	begin := time.Now().Add(-time.Second)
	of := func(client *membership.EtcdClient, who string, endpoints ...string) func() (membership.Lock, error) {
		return func() (membership.Lock, error) {
			return client.LockAt(t.Context(), membership.LockOptions{Key: membership.LockKey, Endpoints: endpoints, Who: who, TTL: longTTL})
		}
	}
	lock := acquire(t, of(first, "admin@cp1, process 42", endpoints[0]))
	if err := lock.Held(longTTL / 2); err != nil {
		t.Errorf("a new lock: %v", err)
	}
	if err := lock.Held(longTTL); !errors.Is(err, membership.ErrLockLost) {
		t.Errorf("for longer than its lease: %v, want %v", err, membership.ErrLockLost)
	}
	locked := refused(t, of(second, "admin@cp2", endpoints...))
	expect.Equal(t, "holder of the lock", locked.Who, "admin@cp1, process 42")
	if now := time.Now(); locked.Since.Before(begin) || locked.Since.After(now) {
		t.Errorf("got a lock since %s, want a time between %s and %s", locked.Since, begin, now)
	}
	value, err := dial(t, c.Config(), endpoints[0]).Get(t.Context(), membership.LockKey)
	expect.NoError(t, err)
	if len(value.Kvs) != 1 {
		t.Fatalf("got the keys %+v, want 1", value.Kvs)
	}
	stored := string(value.Kvs[0].Value)
	if want := `{"who":"admin@cp1, process 42","since":"`; !strings.HasPrefix(stored, want) {
		t.Errorf("got %q, want the prefix %q", stored, want)
	}

	// The lock was taken through one member. When that fails, the lock stays.
	// After each renewal, the client requests the member list. After the second renewal, it has the first
	// answer.
	for range 2 {
		awaitRenewal(t, "a renewal", lock)
	}
	c.KillMember(c.Members[0])
	awaitRenewal(t, "a renewal through another member", lock)
	_ = refused(t, of(second, "admin@cp2", endpoints...))

	if err := lock.Release(t.Context()); err != nil {
		t.Errorf("release: %v", err)
	}
	if err := lock.Held(0); !errors.Is(err, membership.ErrLockLost) {
		t.Errorf("after the release: %v, want %v", err, membership.ErrLockLost)
	}
	if err := acquire(t, of(second, "admin@cp2", endpoints...)).Release(t.Context()); err != nil {
		t.Errorf("release: %v", err)
	}
}

// awaitRenewal waits until the lease of a lock has aged, and then until it is fresh again.
func awaitRenewal(t *testing.T, what string, lock membership.Lock) {
	t.Helper()
	const aged = longTTL - 2*time.Second
	wait.Until(t, "the lease ages", func(context.Context) error {
		return wait.That(lock.Held(aged) != nil, "it is valid for more than %v", aged)
	})
	wait.Until(t, what, func(context.Context) error { return lock.Held(longTTL - time.Second) })
}

// The lock of a killed operator lasts until its lease ends, and no longer. Before that,
// Held reports that it may be lost.
func TestRealLockOfAKilledHolder(t *testing.T) {
	t.Parallel()
	c, client := startCluster(t, 1, 0)
	endpoints := c.Config().Endpoints
	killed, kill := context.WithCancel(t.Context())
	lock := acquire(t, func() (membership.Lock, error) { return client.Lock(killed, endpoints, "killed") })

	kill()
	began := time.Now()
	var next membership.Lock
	wait.Until(t, "the lease ends", func(context.Context) error {
		held := lock.Held(0) == nil
		var err error
		next, err = client.Lock(t.Context(), endpoints, "next")
		if err == nil && held && lock.Held(0) == nil {
			t.Error("two operators have the lock")
		}
		return err
	})

	if took := time.Since(began); took < membership.LockTTL/2 || took > membership.LockWait {
		t.Errorf("that took %s", took)
	}
	if err := next.Release(t.Context()); err != nil {
		t.Error(err)
	}
}

// Without quorum, taking a lock fails soon.
func TestRealLockWithoutQuorum(t *testing.T) {
	t.Parallel()
	c, client := startCluster(t, 2, 0)
	c.KillMember(c.Members[1])
	began := time.Now()
	_, err := client.Lock(t.Context(), c.Config().Endpoints, "one")
	expect.Contains(t, err, c.Members[0].ClientURL+": ", "connection refused")
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("that took %s", took)
	}
}

// The restart of an apiserver takes minutes. Another operator waits, learns who has the lock, and gets it
// afterwards. Locks with other keys are free meanwhile.
func TestRealLockThatIsWaitedFor(t *testing.T) {
	t.Parallel()
	const key = "etcdha/apiserver"
	c, first := startCluster(t, 1, 0)
	second := connect(t, c.Config())
	endpoints := c.Config().Endpoints
	of := func(who string) membership.LockOptions {
		return membership.LockOptions{Key: key, Endpoints: endpoints, Who: who, TTL: longTTL}
	}
	none := func(l *membership.LockedError) { t.Errorf("it waits for %v", l) }
	lock := acquire(t, func() (membership.Lock, error) { return first.WaitLock(t.Context(), of("cp-1"), none) })
	// The lock of the membership is a separate lock.
	other := acquire(t, func() (membership.Lock, error) { return second.Lock(t.Context(), endpoints, "admin@cp1") })
	if err := other.Release(t.Context()); err != nil {
		t.Error(err)
	}

	// The lock is not released before its time.
	var late error
	locked := refused(t, func() (membership.Lock, error) {
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, late = second.WaitLock(brief, of("cp-2"), func(*membership.LockedError) {})
		return nil, late
	})
	if locked.Who != "cp-1" || !strings.HasPrefix(late.Error(), "lock etcdha/apiserver: cp-1 holds etcdha/apiserver, since ") {
		t.Errorf("in time: %v", late)
	}

	looks := 0
	waiting, end := context.WithCancel(t.Context())
	next := acquire(t, func() (membership.Lock, error) {
		return second.WaitLock(waiting, of("cp-2"), func(locked *membership.LockedError) {
			if looks++; locked.Who != "cp-1" {
				t.Errorf("it waits for %v", locked)
			}
			if looks == 2 {
				if err := lock.Release(t.Context()); err != nil {
					t.Error(err)
				}
			}
		})
	})
	if looks < 2 {
		t.Errorf("the lock is free after %d attempts", looks)
	}
	// The lock outlives ctx, because a change may have to be reverted after it.
	end()
	awaitRenewal(t, "a renewal", next)
	if err := next.Release(t.Context()); err != nil {
		t.Error(err)
	}
}

// A host that comes back continues at once: its old lock stops other hosts while its apiserver may still restart, but
// not itself. A lock that came with a backup has no
// holder.
func TestRealLockOfADeadOwner(t *testing.T) {
	t.Parallel()
	c, client := startCluster(t, 1, 0)
	of := func(who, owner string) membership.LockOptions {
		return membership.LockOptions{Key: "etcdha/apiserver", Endpoints: c.Config().Endpoints, Who: who, Owner: owner, TTL: time.Hour}
	}
	killed, kill := context.WithCancel(t.Context())
	left := acquire(t, func() (membership.Lock, error) { return client.LockAt(killed, of("killed", "cp-1's")) })
	kill()
	if err := left.Held(membership.LockTTL); err != nil {
		t.Errorf("a long lease: %v", err)
	}
	for who, owner := range map[string]string{"another host": "cp-2's", "nobody's": ""} {
		if locked := refused(t, func() (membership.Lock, error) { return client.LockAt(t.Context(), of(who, owner)) }); locked.Who != "killed" {
			t.Errorf("%s: %v", who, locked)
		}
	}
	again := acquire(t, func() (membership.Lock, error) { return client.LockAt(t.Context(), of("again", "cp-1's")) })
	if err := again.Release(t.Context()); err != nil {
		t.Error(err)
	}

	etcd := dial(t, c.Config(), c.Config().Endpoints[0])
	if _, err := etcd.Put(t.Context(), "etcdha/apiserver", `{"who":"cp-3","since":"2026-03-01T12:00:00Z","clusterID":7}`); err != nil {
		t.Fatal(err)
	}
	if _, err := client.LockAt(t.Context(), of("after a restore", "cp-2's")); err == nil {
		t.Error("a key without a lease was taken over")
	}
	lease, err := etcd.Grant(t.Context(), 3600)
	if err == nil {
		_, err = etcd.Put(t.Context(), "etcdha/apiserver",
			`{"who":"cp-3","since":"2026-03-01T12:00:00Z","clusterID":7}`, clientv3.WithLease(lease.ID))
	}
	if err != nil {
		t.Fatal(err)
	}
	// The existing lock belongs to another cluster.
	restored := acquire(t, func() (membership.Lock, error) { return client.LockAt(t.Context(), of("after a restore", "cp-2's")) })
	if err := restored.Release(t.Context()); err != nil {
		t.Error(err)
	}
}
