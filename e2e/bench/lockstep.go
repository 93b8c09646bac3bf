package main

import (
	"sync"
	"time"
)

// quietTime is how long a client must send nothing before it counts as waiting. It is much longer than a busy machine needs
// to turn one response into the next request.
const quietTime = 100 * time.Millisecond

// lockstep counts the round trips that a client waits for, one after the other.
//
// It holds all requests until the client has its earlier responses and sends nothing more. It then lets them pass together,
// which is one round trip. Unlike with a fixed delay, a slow client raises the count only if it pauses for the quiet time.
type lockstep struct {
	quiet time.Duration

	mu      sync.Mutex
	trips   int           // round trips that have begun
	held    int           // requests that wait for the next round trip
	passing int           // requests of the last round trip that have no response yet
	next    chan struct{} // is closed when the next round trip begins
	timer   *time.Timer   // begins the next round trip
}

func newLockstep(quiet time.Duration) *lockstep {
	l := &lockstep{quiet: quiet, next: make(chan struct{})}
	l.timer = time.AfterFunc(quiet, l.release)
	return l
}

// pass calls serve during the next round trip, with the number of that round trip. The first is 1.
func (l *lockstep) pass(serve func(trip int)) {
	l.mu.Lock()
	trip, begun := l.trips+1, l.next
	l.held++
	l.timer.Reset(l.quiet)
	l.mu.Unlock()

	<-begun
	defer l.finish()
	serve(trip)
}

func (l *lockstep) finish() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.passing--
	l.timer.Reset(l.quiet)
}

func (l *lockstep) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held == 0 || l.passing > 0 {
		return
	}

	l.trips++
	l.held, l.passing = 0, l.held
	close(l.next)
	l.next = make(chan struct{})
}
