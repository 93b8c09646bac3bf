package remote

import (
	"context"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Serve answers the requests of a [Conn]. It returns when the input ends, or when no request arrives for 20 seconds.
func Serve(ctx context.Context, in io.Reader, out io.WriteCloser) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if strings.HasPrefix(filepath.Base(filepath.Dir(self)), copyPrefix) {
		defer func() { _ = os.RemoveAll(filepath.Dir(self)) }()
	}

	// Catch SIGPIPE, so that a reply to a lost client does not kill the process before the cleanup.
	signal.Notify(make(chan os.Signal, 1), unix.SIGPIPE)

	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"); err != nil {
		return err
	}
	return (&server{self: self, lockFile: lockFile}).serve(ctx, in, out)
}

// A server has the methods that a [Conn] calls.
type server struct {
	self, lockFile string
	ctx            context.Context            // ends with the connection
	stderr         atomic.Pointer[stderrTail] // the standard error of the running command

	running  sync.Mutex // held during a call that changes the host
	lock     *os.File
	tempDirs []string // directories to remove when the connection ends
}

func (s *server) serve(ctx context.Context, in io.Reader, out io.WriteCloser) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.ctx = ctx

	methods := rpc.NewServer()
	if err := methods.RegisterName("host", s); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(out, "\n%s%s\n", statusPrefix, statusReady); err != nil {
		return err
	}

	go methods.ServeConn(duplex{idleReader{in, time.AfterFunc(idleTimeout, cancel)}, out})
	<-ctx.Done()

	// Clean up. The mutex is never unlocked, so that no later call can change the host.
	s.running.Lock()
	for _, dir := range s.tempDirs {
		_ = os.RemoveAll(dir) // the next connection tries again
	}

	// Release the lock of the host. Both calls are harmless if s.lock is nil.
	_ = s.lock.Truncate(0)
	_ = s.lock.Close()
	return nil
}

// Progress returns the last line that the running command has printed to its standard error.
func (s *server) Progress(_ bool, line *string) error {
	if m := s.stderr.Load(); m != nil {
		*line = m.lastLine()
	}
	return nil
}

type duplex struct {
	io.Reader
	io.WriteCloser
}

// idleReader is a reader that fires a timer when its input ends, or when no data arrives within [idleTimeout].
type idleReader struct {
	io.Reader
	timer *time.Timer
}

func (w idleReader) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil {
		w.timer.Reset(0)
	} else {
		w.timer.Reset(idleTimeout)
	}
	return n, err
}
