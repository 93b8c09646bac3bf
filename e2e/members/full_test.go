package members

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// The dbs of all members reach their quota while one member is down. The commands that etcdha prints end the alarm, also
// when that member returns with its full db.
func TestFullCluster(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	const quota = 8 << 20
	c := e2etest.StartClusterWithQuota(t, "37", 3, quota)
	// full returns nil if etcd refuses a value of that size for lack of space.
	full := func(size int) error {
		put, err := c.Client.Put(t.Context(), "/events/1", strings.Repeat("v", size))
		if err == nil {
			return fmt.Errorf("%d bytes were written at revision %d", size, put.Header.Revision)
		}
		if !errors.Is(err, rpctypes.ErrNoSpace) {
			t.Fatal(err)
		}
		return nil
	}
	wait.Until(t, "the quota is reached", func(context.Context) error { return full(500 << 10) })
	m3 := c.Members[2]
	c.KillMember(m3)

	_, stderr, _ := e2etest.Etcdha(t, e2etest.With(c.Flags(), "alarm", "list")...)
	if !strings.Contains(stderr, "\n  etcdha compact --endpoints ") || !strings.Contains(stderr, " && etcdha member defrag --endpoints ") {
		t.Errorf("alarm list does not say how to make space:\n%s", stderr)
	}
	frees := func() (stderr string) {
		t.Helper()
		for _, command := range []string{"compact", "member defrag", "alarm disarm"} {
			_, out, code := e2etest.Etcdha(t, e2etest.With(strings.Fields(command), c.Flags()...)...)
			if code != 0 {
				t.Fatalf("etcdha %s: exit %d:\n%s", command, code, out)
			}
			stderr += out
		}
		return stderr
	}
	if stderr := frees(); !strings.Contains(stderr, "next  etcdha member defrag") ||
		!strings.Contains(stderr, "m3 is down: if its db is full, the alarm will return") {
		t.Errorf("neither the next command nor m3 is named:\n%s", stderr)
	}
	if full(1) == nil {
		t.Fatal("nothing can be written")
	}

	if err := c.StartMember(m3); err != nil {
		t.Fatal(err)
	}
	if err := c.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the alarm comes back", func(context.Context) error { return full(1400 << 10) }) // the dbs differ by some free pages
	if stderr := frees(); strings.Contains(stderr, "the alarm") {
		t.Errorf("the alarm is said to return although all dbs have space:\n%s", stderr)
	}
	for range c.Members { // the client asks them in turn
		if full(1) == nil { // each commit may copy the large value beside it
			t.Fatal("the dbs are full again")
		}
	}
}
