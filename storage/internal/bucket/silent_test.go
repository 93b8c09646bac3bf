package bucket

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/silence"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/timer"
)

// dropping stands in for a dialer whose packets are dropped. It times out after ten seconds, and sends nothing.
func dropping(ctx context.Context, _, _ string) (net.Conn, error) {
	return nil, errors.Join(timer.Sleep(ctx, 10*time.Second), errors.New("i/o timeout"))
}

// lines is a log that a test can read while it is written.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func ofCommand(t *testing.T, log lines) context.Context {
	memory := silence.NewMemory(time.Now, time.Hour)
	return silence.With(t.Context(), silence.Policy{Buckets: memory, Log: slog.New(slog.NewTextHandler(log, nil))})
}

// attempts dials until the dialer gives up, at most ten times.
func attempts(ctx context.Context, address string) (n int, err error) {
	for n < 10 && !errors.Is(err, ErrGaveUp) {
		_, err = impatient(dropping)(ctx, "tcp", address)
		n++
	}
	return n, err
}

func TestCommandGivesUpOnSilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := make(lines, 10)
		ctx := ofCommand(t, log)
		early := time.AfterFunc(5*time.Second, func() { expect.Equal(t, "notices after five seconds", len(log), 1) })
		defer early.Stop()

		n, err := attempts(ctx, "s3.example:443")
		expect.Equal(t, "attempts of ten seconds", n, 3)
		expect.Equal(t, "hint", Advice{}.Hint(err), silentHint)

		n, _ = attempts(ctx, "s3.example:443")
		expect.Equal(t, "attempts of the next request", n, 1)
		expect.Equal(t, "notices", len(log), 1)
		expect.Equal(t, "the notice names the server", strings.Contains(<-log, "s3.example:443"), true)
	})
}

func TestDaemonKeepsTrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := attempts(t.Context(), "s3.example:443")
		expect.Equal(t, "attempts", n, 10)
	})
}

func TestUnattendedSaveAnnouncesItsWaitAndKeepsTrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := make(lines, 10)
		policy := silence.Of(ofCommand(t, log))
		policy.KeepsTrying = true

		n, _ := attempts(silence.With(t.Context(), policy), "s3.example:443")
		expect.Equal(t, "attempts", n, 10)
		expect.Equal(t, "notices", len(log), 1)
	})
}
