package bucket

import (
	"context"
	"net"

	"golang.org/x/time/rate"
)

const (
	// turnsPerSecond is into how many writes the bytes of a second are cut. Connections take turns in the order in which they
	// ask, so a small request waits for one turn of each upload, and no server sees an idle connection.
	turnsPerSecond = 20

	// maxTurn is the most bytes of a turn. It is more than net/http writes at once.
	maxTurn = 64 << 10

	// burstsPerSecond limits what may be sent at once after a pause. That makes up for timers that fire late.
	burstsPerSecond = 10
)

// limit is the rate limit that the connections of a store share. It counts all that they write: bodies, headers, the
// records of TLS, and repeated requests.
type limit struct {
	bytes *rate.Limiter
	turn  int // bytes
}

// newLimit returns a limit in bytes per second, or nil for 0.
func newLimit(perSecond int64) *limit {
	if perSecond == 0 {
		return nil
	}
	turn := min(max(perSecond/turnsPerSecond, 1), maxTurn)
	burst := min(max(perSecond/burstsPerSecond, 1), maxBuffers)
	return &limit{bytes: rate.NewLimiter(rate.Limit(perSecond), int(burst)), turn: int(turn)}
}

// apply returns a connection that keeps the limit. A nil limit returns conn.
func (l *limit) apply(conn *watchedConn) net.Conn {
	if l == nil {
		return conn
	}
	open, cancel := context.WithCancel(context.Background())
	return &limitedConn{watchedConn: conn, limit: l, open: open, cancel: cancel}
}

type limitedConn struct {
	*watchedConn
	limit  *limit
	open   context.Context // done after Close
	cancel context.CancelFunc
}

func (c *limitedConn) Write(p []byte) (written int, _ error) {
	for written < len(p) {
		size := min(len(p)-written, c.limit.turn)

		c.stalled.Stop() // waiting for the rate limit is not a stall; the write restarts the timer
		if c.limit.bytes.WaitN(c.open, size) != nil {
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

// Close also ends the wait for a turn.
func (c *limitedConn) Close() error {
	c.cancel()
	return c.watchedConn.Close()
}
