package bucket

import (
	"errors"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// limited returns a connection under a limit, with a timeout of a second. Its peer counts what arrives.
func limited(t *testing.T, l *limit, arrived *atomic.Int64) net.Conn {
	end, peer := net.Pipe()
	conn := l.apply(watch(end, time.Second))
	t.Cleanup(func() { conn.Close() })

	go func() {
		buffer := make([]byte, maxTurn)
		for {
			n, err := peer.Read(buffer)
			if err != nil {
				return
			}
			arrived.Add(int64(n))
		}
	}()
	return conn
}

// Five parts share the limit, every second carries the same bytes, and a small request passes between them.
func TestLimitIsSmoothAndShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSecond = 256 << 10
		var arrived atomic.Int64
		l := newLimit(perSecond)
		for range 5 {
			part := limited(t, l, &arrived)
			go func() { _, _ = part.Write(make([]byte, defaultPart)) }()
		}

		for second := range 30 {
			time.Sleep(time.Second)
			if n := arrived.Swap(0); n < perSecond*9/10 || n > perSecond*11/10 {
				t.Errorf("second %d carried %d bytes", second, n)
			}
		}

		start := time.Now()
		_, err := limited(t, l, &arrived).Write(make([]byte, 2000))
		if took := time.Since(start); err != nil || took > time.Second/2 {
			t.Errorf("a small request took %v: %v", took, err)
		}
	})
}

// With so many connections, each waits longer than its timeout for a turn.
func TestWaitingForTheRateLimitIsNotAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimit(1000)
		var sending sync.WaitGroup
		for range 3 * turnsPerSecond {
			conn := limited(t, l, new(atomic.Int64))
			sending.Go(func() {
				if _, err := conn.Write(make([]byte, 200)); err != nil {
					t.Error(err)
				}
			})
		}
		sending.Wait()
	})
}

func TestLimitedConnectionNoticesAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := limited(t, newLimit(math.MaxInt64), new(atomic.Int64))
		if _, err := io.WriteString(conn, "request"); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read: %v; want %v", err, os.ErrDeadlineExceeded)
		}
	})
}

func TestCloseEndsTheWaitForTheRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, start := limited(t, newLimit(1), new(atomic.Int64)), time.Now()
		time.AfterFunc(time.Millisecond, func() { conn.Close() })

		_, err := io.WriteString(conn, "request")
		if took := time.Since(start); !errors.Is(err, net.ErrClosed) || took != time.Millisecond {
			t.Errorf("write: %v after %v", err, took)
		}
	})
}

// No part takes a minute, unless the limit is too low for the smallest one. A high limit costs no concurrency.
func TestPartsUnderALimit(t *testing.T) {
	for _, perSecond := range []int64{100 << 10, 256 << 10, 1 << 20, 3 << 20, 100 << 20, math.MaxInt64} {
		size, buffers := planParts(8<<30, perSecond)
		if size < minPart {
			t.Errorf("at %d bytes a second: got parts of %d bytes, want at least %d", perSecond, size, minPart)
		}
		if buffers < 1 {
			t.Errorf("at %d bytes a second: got %d buffers, want at least 1", perSecond, buffers)
		}
		if seconds := size * int64(buffers) / perSecond; seconds >= 60 {
			t.Errorf("at %d bytes a second: %d parts of %d bytes take %d s, want less than 60 s", perSecond, buffers, size, seconds)
		}
		if _, unlimited := planParts(8<<30, 0); perSecond >= 10<<20 && buffers != unlimited {
			t.Errorf("at %d bytes a second, %d parts are sent at a time", perSecond, buffers)
		}
	}
}
