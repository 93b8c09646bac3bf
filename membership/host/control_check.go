package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/timer"
)

// begin takes the lock that serializes stops and starts on this host. It then checks the programs' manifests for problems
// that would make a stop unsafe, such as a second manifest for the same pod. If starts is true, it also checks that the
// programs can be started.
func (c *Control) begin(ctx context.Context, programs []*Program, starts bool) (unlock func(), err error) {
	programs = managed(programs)
	if len(programs) == 0 {
		return func() {}, nil
	}

	if unlock, err = c.lock(ctx); err != nil {
		return nil, err
	}

	for _, p := range programs {
		if err := p.begin(starts); err != nil && !p.foreign {
			unlock()
			return nil, err
		}
	}
	return unlock, nil
}

// begin checks a program before it is stopped or started. It also records etcd's unit, which may be known only from its process.
func (p *Program) begin(starts bool) error {
	if p.setup == nil || p.setup.Unit == nil {
		return p.manager.check(starts)
	}
	if err := CheckCanDisable(p.setup); err != nil {
		return err
	}

	// A full disk must not prevent a recovery if the unit can be found without the record.
	if err := RecordUnit(); err != nil && !p.setup.ShowsEtcd() {
		return err
	}
	return nil
}

// lockFile serializes stops and starts on this host. /run is writable even where /etc is not.
const lockFile = "/run/etcdha-host.lock"

// lock takes the lock on [lockFile], and waits for another process that holds it.
func (c *Control) lock(ctx context.Context) (unlock func(), err error) {
	for began := c.Now(); ; {
		f, err := filelock.Open(lockFile, os.O_RDWR|os.O_CREATE)
		switch {
		case err == nil:
			return func() { _ = f.Close() }, nil
		case errors.Is(err, fs.ErrPermission):
			return nil, fail.WithHint(err, "run it as root")
		case !errors.Is(err, unix.EWOULDBLOCK):
			return nil, err
		case c.Now().Sub(began) >= c.Wait:
			return nil, fail.Unsafef("after %s, another etcdha process is still stopping or starting programs on this host", c.Wait)
		}

		c.Waiting("another etcdha process is stopping or starting programs on this host")
		if err := timer.Sleep(ctx, pollInterval); err != nil {
			return nil, err
		}
	}
}

// tryKubelet tests that kubelet survives a restart. Call it before stopping static pods, because only kubelet can start
// them again.
func (c *Control) tryKubelet(ctx context.Context, programs []*Program) error {
	isPod := func(p *Program) bool { _, is := p.manager.(*staticPod); return is && p.Exists(ctx) }
	if !slices.ContainsFunc(programs, isPod) || !isLoaded(ctx, "kubelet") {
		return nil
	}

	if err := systemctl(ctx, "restart", "kubelet"); err != nil {
		return err
	}
	if err := timer.Sleep(ctx, settleTime); err != nil {
		return err
	}

	if properties(ctx, "kubelet")["ActiveState"] == "active" {
		return nil
	}

	err := fmt.Errorf("nothing was stopped, because kubelet is failing to start; its log ends with:\n  %s", strings.Join(journal(ctx,
		"kubelet", kubeletLines), "\n  "))
	return fail.As(fail.ErrUnsafe, err)
}
