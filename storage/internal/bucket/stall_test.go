package bucket

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// A connection that still sends its request is not stalled, although the transport has waited for the
// response longer than the timeout.
func TestSendingIsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 5 * time.Second
		end, peer := net.Pipe()
		conn := watch(end, timeout)
		defer conn.Close()
		ended := make(chan error, 1)
		go func() {
			_, err := conn.Read(make([]byte, 1))
			ended <- err
		}()
		request := []byte("request")
		for start := time.Now(); time.Since(start) < 3*timeout; time.Sleep(timeout - 1) {
			go func() { _, _ = io.ReadFull(peer, make([]byte, len(request))) }()
			if _, err := conn.Write(request); err != nil {
				t.Fatalf("write: %v", err)
			}
		}
		select {
		case err := <-ended:
			t.Fatalf("read ended with %v while a request was sent", err)
		default:
		}
		if _, err := peer.Write([]byte("a")); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err != nil {
			t.Errorf("read: %v", err)
		}
	})
}

// If no bytes move, reads and writes end with a timeout.
func TestStallEnds(t *testing.T) {
	for name, wait := range map[string]func(net.Conn) error{
		"read": func(c net.Conn) error { _, err := c.Read(make([]byte, 1)); return err },
		"write": func(c net.Conn) error {
			for {
				if _, err := c.Write(make([]byte, 1<<20)); err != nil { // until the socket buffers are full
					return err
				}
			}
		},
	} {
		conn, _ := watchedPair(t, 100*time.Millisecond)
		if err := wait(conn); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: %v; want %v", name, err, os.ErrDeadlineExceeded)
		}
	}
}

func watchedPair(t *testing.T, timeout time.Duration) (conn, peer net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err = watchedDialer(&net.Dialer{}, timeout, nil)(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if peer, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { peer.Close() })
	return conn, peer
}
