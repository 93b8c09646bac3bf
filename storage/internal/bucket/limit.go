package bucket

import (
	"context"
	"net"

	"golang.org/x/time/rate"
)

const (
	// turnsPerSecond sets the size of one rate-limited write: the bytes allowed per second are divided into this many
	// writes. Connections take turns to write, first come, first served. A small request therefore waits for at most one
	// write of each running upload. Also, no connection waits so long that the server considers it idle.
	turnsPerSecond = 20

	// maxTurn is the maximum size of one rate-limited write in bytes. It exceeds the size of net/http's writes.
	maxTurn = 64 << 10

	// burstsPerSecond sets the burst size, which is the rate limit divided by this number. Bursts compensate for timers
	// that fire late.
	burstsPerSecond = 10
)

// limit is the rate limit that the connections of a store share. It applies to every byte written, including headers,
// TLS overhead and retries.
type limit struct {
	bytes *rate.Limiter
	turn  int // maximum number of bytes per write
}

// newLimit returns a limit of perSecond bytes per second. It returns nil, meaning no limit, if perSecond is 0.
func newLimit(perSecond int64) *limit {
	if perSecond == 0 {
		return nil
	}

	turn := min(max(perSecond/turnsPerSecond, 1), maxTurn)
	burst := min(max(perSecond/burstsPerSecond, 1), maxBuffers)
	return &limit{bytes: rate.NewLimiter(rate.Limit(perSecond), int(burst)), turn: int(turn)}
}

// apply wraps conn so that its writes obey the limit. If l is nil, it returns conn unchanged.
func (l *limit) apply(conn *watchedConn) net.Conn {
	if l == nil {
		return conn
	}
	open, cancel := context.WithCancel(context.Background())
	return &limitedConn{watchedConn: conn, limit: l, ctx: open, cancel: cancel}
}

type limitedConn struct {
	*watchedConn
	limit  *limit
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
}

func (c *limitedConn) Write(p []byte) (written int, _ error) {
	for written < len(p) {
		size := min(len(p)-written, c.limit.turn)

		c.stallTimer.Stop() // waiting for the rate limit is not a stall; the write restarts the timer
		if c.limit.bytes.WaitN(c.ctx, size) != nil {
			return written, net.ErrClosed
		}

		n, err := c.watchedConn.Write(p[written : written+size])
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Close closes the connection, and interrupts a Write that is waiting for the rate limit.
func (c *limitedConn) Close() error {
	c.cancel()
	return c.watchedConn.Close()
}
