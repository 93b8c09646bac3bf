package capture

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/e2e/e2etest"
)

// clockVariable makes the test binary act as etcdha on a host whose clock is off by this duration.
const clockVariable = "TEST_CLOCK_OFFSET"

func TestMain(m *testing.M) {
	offset, err := time.ParseDuration(os.Getenv(clockVariable))
	if err != nil {
		e2etest.Main(m)
		return
	}
	cmdline.Now = func() time.Time { return time.Now().Add(offset) }
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := command.Run(ctx, os.Args, "test"); err != nil {
		panic(err)
	}
}

// startWithClock starts etcdha with a clock that is off.
func startWithClock(t *testing.T, offset time.Duration, args ...string) *e2etest.Process {
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), clockVariable+"="+offset.String())
	return e2etest.StartProcess(t, cmd)
}
