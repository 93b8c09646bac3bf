package capture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A burst fills a segment whose upload takes about 45 seconds. The capture says that it waits, and then goes on.
func TestABurstOnASlowLink_long(t *testing.T) {
	t.Parallel()
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "backups")

	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Store = server.URL("backups", "etcd", "rate-limit=100KiB").String()
	c.Start("--interval=5s")

	random := rand.New(rand.NewPCG(1, 1))
	for i := range 7 {
		c.Put(fmt.Sprint("/burst/", i), e2etest.Noise(random, 900<<10))
	}
	last := c.Put("/after", "the burst")

	expect.NoError(t, wait.For(t.Context(), 3*time.Minute, func(context.Context) error {
		history := e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "list", "--history")...)
		return wait.That(strings.Contains(history, fmt.Sprint("1 to ", last)), "%s%s", history, c.Process.LastLines())
	}))

	e2etest.ExpectAll(t, c.Process.Log(), "waiting for the store")
	if c.Process.Says("was interrupted") {
		t.Errorf("the capture has given up an upload:\n%s", c.Process.Log())
	}
	if got := c.Get("now").Value(t, "/after"); got != "the burst" {
		t.Errorf("the write after the burst is %q", got)
	}
}
