package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
)

// pauseLimit is how long a file copy may keep a member's snapshot transaction open. etcd cannot defragment the db or grow its
// memory map while the transaction is open. While etcd waits to do either, all writes are blocked.
const pauseLimit = 30 * time.Second

// guardedConn is the file descriptor on which the guard process inherits the connection.
const guardedConn = 3

// GuardConnection is the main function of the guard process. The guard closes the connection to a member if the parent
// process keeps a snapshot paused for too long. It also returns when stdin is closed, which happens when the parent
// exits.
//
// A separate process is needed because the parent cannot act while it is suspended, for example by Ctrl-Z. A request
// deadline does not help: with TLS, the member ignores the deadline while it waits for the client.
func GuardConnection(stdin io.Reader) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)

		// Wait until stdin is closed. A read error has the same effect: the guard process exits.
		_, _ = io.Copy(io.Discard, stdin)
	}()

	select {
	case <-ended:
	case <-time.After(pauseLimit):
		_ = unix.Shutdown(guardedConn, unix.SHUT_RDWR) // fails if the connection is already closed
	}
}

// dialGuarded returns a dialer that starts a guard process for its connection. The process is killed when ctx is done.
// The dialer refuses to connect twice, because a second connection could reach another member.
func dialGuarded(ctx context.Context, guard []string) func(context.Context, string) (net.Conn, error) {
	var connected atomic.Bool
	return func(dialCtx context.Context, address string) (net.Conn, error) {
		if connected.Load() {
			return nil, errors.New("the connection to the member was lost")
		}

		conn, err := etcdclient.DialAddress(dialCtx, address)
		if err != nil {
			return nil, err
		}
		if err := startGuard(ctx, guard, conn.(syscall.Conn)); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("start guard: %w", err)
		}

		connected.Store(true)
		return conn, nil
	}
}

func startGuard(ctx context.Context, guard []string, conn syscall.Conn) error {
	if len(guard) == 0 {
		return fail.Usagef("no command is set")
	}

	file, err := duplicate(conn)
	if err != nil {
		return err
	}
	defer file.Close()

	cmd := exec.CommandContext(ctx, guard[0], guard[1:]...) //nolint:gosec // the caller chooses the command
	cmd.Env = []string{}                                    // our environment may contain secrets
	cmd.ExtraFiles = []*os.File{file}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // keeps Ctrl-Z from suspending the guard

	// Connect a pipe to the guard's stdin. The pipe stays open until this process or the guard exits, so the guard can tell
	// when this process is gone.
	if _, err := cmd.StdinPipe(); err != nil {
		return err
	}

	if err := cmd.Start(); err != nil {
		return err
	}

	// Reap the guard process when it exits. exec.CommandContext kills it when ctx is done.
	go func() { _ = cmd.Wait() }()
	return nil
}

// duplicate returns a second file descriptor for the connection. It avoids conn.File, which would put the connection into
// blocking mode. Each read would then block a thread, and Close would wait for the read.
func duplicate(conn syscall.Conn) (*os.File, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}

	var handle int
	var dupErr error
	err = raw.Control(func(fd uintptr) { handle, dupErr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(err, dupErr); err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(handle), "connection"), nil
}
