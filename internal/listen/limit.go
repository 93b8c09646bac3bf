package listen

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// maxConns is the maximum number of connections per server. It is enough for browsers, scrapers and probes, and far below
// the process's limit on open files.
const maxConns = 100

// Limit limits the number of connections to a server. Call it before the server starts.
//
// A new connection is always accepted, so that a probe gets through even while other clients hold idle connections. At the
// limit, the server closes the connection that has been idle longest. HTTP clients reconnect in that case. If no
// connection is idle, the server closes the connection with the oldest running request.
func Limit(s *http.Server) {
	l := &limiter{conns: make(map[net.Conn]transition)}
	s.ConnState = l.changed
}

type limiter struct {
	mu      sync.Mutex
	changes uint64
	conns   map[net.Conn]transition
}

// transition records the most recent state change of a connection.
type transition struct {
	at     uint64 // sequence number of the change
	active bool   // a request is being served
}

// closesBefore orders connections for closing. Idle connections come before active connections, and then older before newer.
func (t transition) closesBefore(other transition) bool {
	if t.active != other.active {
		return other.active
	}
	return t.at < other.at
}

// changed is the server's ConnState hook. It can enforce the connection limit, because the server calls it for each new
// connection before accepting the next one.
func (l *limiter) changed(c net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if _, known := l.conns[c]; !known && state != http.StateNew {
		return // the limiter has already closed this connection
	}
	if state == http.StateClosed || state == http.StateHijacked {
		delete(l.conns, c)
		return
	}

	if state == http.StateNew && len(l.conns) >= maxConns {
		l.closeOne()
	}
	l.changes++
	l.conns[c] = transition{l.changes, state == http.StateActive}
}

func (l *limiter) closeOne() {
	var victim net.Conn
	var oldest transition
	for c, last := range l.conns {
		if victim == nil || last.closesBefore(oldest) {
			victim = c
			oldest = last
		}
	}

	delete(l.conns, victim)
	if c, ok := victim.(*tls.Conn); ok {
		victim = c.NetConn() // Close of a tls.Conn may wait for the client
	}
	_ = victim.Close()
}
