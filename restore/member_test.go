package restore

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A daemon starts the members of one rehearsal while it restores those of another.
func TestNoChildProcessKeepsTheWALLocked(t *testing.T) {
	members, err := types.NewURLsMap("m1=http://127.0.0.1:2380")
	expect.NoError(t, err)
	cluster, err := membership.NewClusterFromURLsMap(etcdLog, "token", members)
	expect.NoError(t, err)
	p := &plan{cluster: cluster, member: cluster.MemberByName("m1")}

	ctx, cancel := context.WithCancel(t.Context())
	var children sync.WaitGroup
	defer children.Wait()
	defer cancel()
	for range 3 {
		children.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, "true").Run()
			}
		})
	}
	for range 30 {
		to := &target{stage: t.TempDir()}
		expect.NoError(t, os.MkdirAll(to.snapPath(), 0o700))
		expect.NoError(t, p.writeLog(to))
		first := filepath.Join(to.walPath(), "0000000000000000-0000000000000000.wal")
		locked, err := fileutil.TryLockFile(first, os.O_RDWR, 0o600) // as etcd does at its start
		expect.NoError(t, err)
		expect.NoError(t, locked.Close())
		expect.NoError(t, os.Remove(first)) // it takes 64 MB
	}
}
