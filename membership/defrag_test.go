package membership_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// defragment runs a defragmentation and returns its messages.
func defragment(t *testing.T, c *membershiptest.Cluster) (string, error) {
	t.Helper()
	var told []string
	err := membership.Defrag(t.Context(), membership.DefragOptions{
		Client: c, Observe: lookAt(c), Who: "an operator",
		Progress: func(p membership.DefragProgress) {
			switch {
			case p.Warning != "":
				told = append(told, p.Warning)
			case p.Done:
				told = append(told, fmt.Sprintf("%s %d -> %d MiB", p.Member, p.Before>>20, p.After>>20))
			case p.Leader:
				told = append(told, p.Member+" led")
			}
		},
	})
	return strings.Join(told, ", "), err
}

// If MayAct returns an error, no further member is defragmented and the leader stays.
func TestDefragEndsWhenItMayNotAct(t *testing.T) {
	cluster := membershiptest.New(t, "m1 leader\nm2\nm3")
	passive, asked := errors.New("another one may be active"), 0
	err := membership.Defrag(t.Context(), membership.DefragOptions{
		Client: cluster, Observe: lookAt(cluster), Who: "an operator", Progress: func(membership.DefragProgress) {},
		MayAct: func() error {
			if asked++; asked > 2 {
				return passive
			}
			return nil
		},
	})
	if !errors.Is(err, passive) {
		t.Errorf("error %v", err)
	}
	if done := strings.Join(cluster.Changes(), ", "); done != "defragment m2, defragment m3" {
		t.Errorf("done: %s", done)
	}
}

// Members that would free little are skipped: less than the given share, or less than 1 MiB of a small db.
func TestDefragSkipsMembersThatFreeLittle(t *testing.T) {
	for free, want := range map[float64]string{
		0.1: "move-leader full, defragment large",
		0:   "defragment full, defragment small, move-leader full, defragment large",
	} {
		cluster := membershiptest.New(t, "large leader db=100MiB inuse=80MiB\nfull db=100MiB inuse=95MiB\nsmall db=108KiB inuse=92KiB")
		err := membership.Defrag(t.Context(), membership.DefragOptions{
			Client: cluster, Observe: lookAt(cluster), Who: "an operator", Free: free, Progress: func(membership.DefragProgress) {},
		})
		if done := strings.Join(cluster.Changes(), ", "); err != nil || done != want {
			t.Errorf("with %g free: %s, %v", free, done, err)
		}
	}
}

// MayAct is called before each attempt to move the leader, since attempts can take long.
func TestMayActBeforeEachMove(t *testing.T) {
	cluster := membershiptest.New(t, "m1 leader\nm2\nm3")
	refusing := &refusingMoves{Cluster: cluster}
	passive := errors.New("another one may be active")
	err := membership.Defrag(t.Context(), membership.DefragOptions{
		Client: refusing, Observe: lookAt(cluster), Who: "an operator", Progress: func(membership.DefragProgress) {},
		MayAct: func() error {
			if refusing.tries > 0 {
				return passive
			}
			return nil
		},
	})
	if !errors.Is(err, passive) || refusing.tries != 1 {
		t.Errorf("%d tries, error %v", refusing.tries, err)
	}
}

// refusingMoves is a cluster in which a change of the leader fails.
type refusingMoves struct {
	*membershiptest.Cluster
	tries int
}

func (r *refusingMoves) Change(context.Context, string, membership.Step) error {
	r.tries++
	return errors.New("etcdserver: request timed out")
}

func TestDefrag(t *testing.T) {
	for _, c := range []struct {
		name, cluster, told string
		done                string // by the cluster
		refused             string
	}{
		{"the leader comes last", "m1 leader\nm2 latency=9ms\nm3", "m2 24 -> 18 MiB, m3 24 -> 18 MiB, m1 led, m1 24 -> 18 MiB",
			"defragment m2, defragment m3, move-leader m3, defragment m1", ""},
		{"one that is alone", "m1", "m1 is the only voter: etcd will be unavailable while it is rewritten, m1 24 -> 18 MiB",
			"defragment m1", ""},
		{"a learner is left out", "m1 leader\nm2\nm3\nm4 learner",
			"m4 is a learner, and etcd cannot defragment learners, m2 24 -> 18 MiB, m3 24 -> 18 MiB, m1 led, m1 24 -> 18 MiB",
			"defragment m2, defragment m3, move-leader m2, defragment m1", ""},
		{"a full db needs no lock", "m1 leader nospace\nm2\nm3",
			"an alarm is active, so the cluster lock cannot be taken: make sure that nobody else is changing the cluster, m2 24 -> " +
				"18 MiB, m3 24 -> 18 MiB, m1 led, m1 24 -> 18 MiB",
			"defragment m2, defragment m3, move-leader m2, defragment m1", ""},
		{"somebody is down", "m1 leader\nm2\nm3\nm4\nm5 stopped", "", "",
			"defragment: m5 is not healthy, so it is not safe to take m2 out of service"},
		{"it is down itself", "m1 stopped\nm2 leader\nm3", "", "",
			"defragment: m1 is not healthy, so it is not safe to take m3 out of service"},
		{"one of three is down, and the db is full", "m1 leader nospace\nm2\nm3 stopped",
			"m3 was not defragmented: it is not healthy (down), without m2 there is no quorum: etcd will be unavailable while that " +
				"member is rewritten. A NOSPACE alarm is already blocking writes, " +
				"an alarm is active, so the cluster lock cannot be taken: make sure that nobody else is changing the cluster, " +
				"m2 24 -> 18 MiB, " +
				"without m1 there is no quorum: etcd will be unavailable while that member is rewritten. A NOSPACE alarm is already " +
				"blocking writes, m1 led, " +
				"m1 24 -> 18 MiB",
			"defragment m2, move-leader m2, defragment m1", ""},
		{"two cannot miss one", "m1 leader\nm2", "", "", "defragment: the cluster would lose quorum without m2. " +
			"The cluster's state would be: " +
			"2 voters, 1 healthy, quorum 2: quorum is lost, 1 more needed"},
		{"quorum is lost", "m1 stopped\nm2 stopped\nm3", "", "",
			"defragment: no leader is responding, so it is not safe to take a member out of service"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := membershiptest.New(t, c.cluster)
			told, err := defragment(t, cluster)
			if told != c.told && c.refused == "" {
				t.Errorf("told: %s\nwant: %s", told, c.told)
			}
			if done := strings.Join(cluster.Changes(), ", "); done != c.done {
				t.Errorf("done: %s\nwant: %s", done, c.done)
			}
			switch {
			case c.refused == "" && err != nil:
				t.Error(err)
			case c.refused != "" && fail.Hint(err).IsZero():
				t.Errorf("%v, want an error with a hint", err)
			case c.refused != "" && (!errors.Is(err, fail.ErrUnsafe) || err.Error() != c.refused):
				t.Errorf("%v (hint: %s), want %s", err, fail.Hint(err), c.refused)
			}
		})
	}
}

// If another member fails during the defragmentation, no further member is taken out of service.
func TestDefragChecksOthersAgain(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3\nm4\nm5")
	failing := &failing{Cluster: c, after: "m2", fails: "m5"}
	err := membership.Defrag(t.Context(), membership.DefragOptions{
		Client: c, Observe: lookAt(c), Who: "an operator", Progress: failing.progress,
	})
	if !errors.Is(err, fail.ErrUnsafe) || err.Error() != "defragment: m5 is not healthy, so it is not safe to take m3 out of service" {
		t.Errorf("%v", err)
	}
	if done := strings.Join(c.Changes(), ", "); done != "defragment m2" {
		t.Errorf("done: %s", done)
	}
}

type failing struct {
	*membershiptest.Cluster
	after, fails string
}

func (f *failing) progress(p membership.DefragProgress) {
	if p.Done && p.Member == f.after {
		f.Stop(f.fails)
	}
}

// Defragmentation waits while another operator changes the membership.
func TestDefragKeepsOthersOut(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3")
	other, err := c.NewOperator().Lock(t.Context(), c.Endpoints(), "admin@cp2")
	if err != nil {
		t.Fatal(err)
	}

	began := c.Now()
	told, err := defragment(t, c)
	if _, ok := errors.AsType[*membership.LockedError](err); !ok || len(c.Changes()) > 0 {
		t.Errorf("%v; done: %v", err, c.Changes())
	}
	if want := "waiting: admin@cp2 is changing the membership, since 2026-11-21T03:00:00Z"; told != want {
		t.Errorf("told: %s\nwant: %s", told, want)
	}
	if waited := c.Now().Sub(began); waited < membership.LockWait || waited > membership.LockWait+5*time.Second {
		t.Errorf("waited %s, want %s", waited, membership.LockWait)
	}

	if err := other.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := defragment(t, c); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}

// A defragmented member has to catch up with the writes. Defrag waits for that, and then continues.
func TestDefragWaitsUntilCaughtUp(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3")
	behind := &behindAfter{Cluster: c, who: "m2"}
	err := membership.Defrag(t.Context(), membership.DefragOptions{
		Client: c, Observe: lookAt(c), Who: "an operator", Progress: behind.progress,
	})
	if err != nil {
		t.Error(err)
	}
	if done := strings.Join(c.Changes(), ", "); done != "defragment m2, defragment m3, move-leader m2, defragment m1" {
		t.Errorf("done: %s", done)
	}
	if !behind.waited {
		t.Error("m2 was not waited for")
	}
}

// behindAfter is a cluster in which a member is behind for a while after its defragmentation.
type behindAfter struct {
	*membershiptest.Cluster
	who    string
	waited bool
}

func (b *behindAfter) progress(p membership.DefragProgress) {
	if p.Done && p.Member == b.who {
		b.Lag(b.who, 500)
		b.After(12*time.Second, b.Heal)
	}
	b.waited = b.waited || p.Warning == "waiting: m2 is catching up"
}

// The lock is checked right before a member stops serving, and taken again if it may have
// expired.
func TestDefragOnlyUnderTheLock(t *testing.T) {
	c := &losingLock{Cluster: membershiptest.New(t, "m1")}
	err := membership.Defrag(t.Context(), membership.DefragOptions{
		Client: c, Observe: lookAt(c.Cluster), Who: "an operator", Progress: func(membership.DefragProgress) {},
	})
	if err != nil || c.locked != 2 {
		t.Errorf("%v; locked %d times, want 2", err, c.locked)
	}
}

// losingLock is a cluster whose first lock is lost at once.
type losingLock struct {
	*membershiptest.Cluster
	locked int
}

func (l *losingLock) Lock(ctx context.Context, endpoints []string, who string) (membership.Lock, error) {
	lock, err := l.Cluster.Lock(ctx, endpoints, who)
	if l.locked++; l.locked == 1 && err == nil {
		return lostLock{lock}, nil
	}
	return lock, err
}

func (l *losingLock) Defragment(ctx context.Context, endpoint string) error {
	if l.locked < 2 {
		return errors.New("defragmented under a lock that was lost")
	}
	return l.Cluster.Defragment(ctx, endpoint)
}

type lostLock struct{ membership.Lock }

func (lostLock) Held(time.Duration) error { return membership.ErrLockLost }

// hangingDefrag is a cluster whose defragmentation never ends.
type hangingDefrag struct{ *membershiptest.Cluster }

func (hangingDefrag) Defragment(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestDefragThatHangsWarnsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := membershiptest.New(t, "m1 leader\nm2\nm3")
		warnings := ""
		err := membership.Defrag(t.Context(), membership.DefragOptions{
			Client: hangingDefrag{cluster}, Observe: lookAt(cluster),
			Progress: func(p membership.DefragProgress) { warnings += p.Warning },
		})

		expect.Contains(t, warnings, "m2 has not finished after 31s")
		expect.Contains(t, err, "m2", "after 10m20s")
		expect.Contains(t, fail.Hint(err), "snapshot")
	})
}
