package throwaway_test

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// A child process has copies of all open sockets between its fork and its exec. They must not keep a reserved port in use.
func TestPortsAreFreeWhileProcessesStart(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var starters sync.WaitGroup
	defer starters.Wait()
	defer stop()
	for range 4 {
		starters.Go(func() {
			for ctx.Err() == nil {
				_ = exec.Command("true").Run()
			}
		})
	}

	// The ports stay reserved, so that each is used once: a child also has copies of the listeners of this test.
	for range 900 {
		ports, release, err := throwaway.FreePorts(1)
		expect.NoError(t, err)
		t.Cleanup(release)

		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", ports[0]))
		expect.NoError(t, err)
		expect.NoError(t, l.Close())
	}
}
