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

// Serve answers the requests of a [Conn] until in ends or is silent.
func Serve(ctx context.Context, in io.Reader, out io.WriteCloser) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if strings.HasPrefix(filepath.Base(filepath.Dir(self)), copyPrefix) {
		defer func() { _ = os.RemoveAll(filepath.Dir(self)) }()
	}
	signal.Notify(make(chan os.Signal, 1), unix.SIGPIPE) // an answer to a lost client must not prevent the cleanup
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"); err != nil {
		return err
	}
	return (&server{self: self, lockFile: lockFile}).serve(ctx, in, out)
}

// A server has the methods that a [Conn] calls.
type server struct {
	self, lockFile string
	ctx            context.Context          // ends with the connection
	stderr         atomic.Pointer[messages] // of the command that runs

	running   sync.Mutex // held during a call that changes the host
	lock      *os.File
	temporary []string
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
	go methods.ServeConn(duplex{watched{in, time.AfterFunc(silence, cancel)}, out})
	<-ctx.Done()
	s.running.Lock() // for good
	for _, dir := range s.temporary {
		_ = os.RemoveAll(dir) // the next connection tries again
	}
	_, _ = s.lock.Truncate(0), s.lock.Close() // it can be nil
	return nil
}

// Progress returns the last line of the command that runs.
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

// watched fires a timer when its reader ends or is silent.
type watched struct {
	io.Reader
	timer *time.Timer
}

func (w watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil {
		w.timer.Reset(0)
	} else {
		w.timer.Reset(silence)
	}
	return n, err
}
