// Package silence remembers how long a command has waited for hosts that accept no connection. All steps of the command then
// share one timeout for each such host, instead of waiting for it one after another.
//
// Only the wait for a connection is shared. A server that has completed the handshakes gets the full timeout for each request.
package silence

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Policy says how a command waits for silent hosts. With the zero value, each connection gets its full timeout.
type Policy struct {
	Members *Memory // of etcd endpoints; may be nil
	Buckets *Memory // of the servers of stores; may be nil

	// KeepsTrying makes a command announce the wait for a bucket, but use all its attempts.
	KeepsTrying bool

	// Log receives the notices about long waits. It is required if Buckets is set.
	Log *slog.Logger
}

type policyKey struct{}

// With returns a context that carries a policy.
func With(ctx context.Context, p Policy) context.Context {
	return context.WithValue(ctx, policyKey{}, p)
}

// Of returns the policy of a context, or the zero value.
func Of(ctx context.Context) Policy {
	p, _ := ctx.Value(policyKey{}).(Policy)
	return p
}

// secondLook is how long a host gets to accept a connection after its timeout is used up. It is enough for a nearby host
// that has come back.
const secondLook = 50 * time.Millisecond

// Memory holds the time that was spent waiting for each address since it last accepted a connection. It is safe for concurrent
// use. Only [Memory.Waited] accepts a nil Memory.
type Memory struct {
	now      func() time.Time
	lifetime time.Duration

	mu    sync.Mutex
	waits map[string]*wait // by address
}

// A wait is the time spent on one address. Attempts that overlap count once.
type wait struct {
	first    time.Time     // when the first attempt began
	earlier  time.Duration // the length of the periods that have ended
	since    time.Time     // when the current period began
	attempts int           // the attempts in the current period
	reason   error         // see [Memory.Reason]

	isAnnounced bool
}

// NewMemory returns an empty memory. An address gets a new timeout once lifetime has passed since the first attempt, because
// the host may be back.
func NewMemory(now func() time.Time, lifetime time.Duration) *Memory {
	return &Memory{now: now, lifetime: lifetime, waits: make(map[string]*wait)}
}

// Await calls connect, and returns its error. The context of connect ends when all attempts to connect to the address have
// together taken as long as limit. If connect succeeds, the address is forgotten.
func (m *Memory) Await(ctx context.Context, address string, limit time.Duration, connect func(context.Context) error) error {
	w, waited := m.begin(address)

	ctx, cancel := context.WithTimeout(ctx, max(limit-waited, secondLook))
	defer cancel()

	err := connect(ctx)
	m.end(address, w, err == nil)
	return err
}

// Left returns the time until the deadline of ctx. It returns false if ctx has no deadline.
func (m *Memory) Left(ctx context.Context) (time.Duration, bool) {
	deadline, ok := ctx.Deadline()
	return deadline.Sub(m.now()), ok
}

// Waited returns how long the command has waited in vain for a connection to an address.
func (m *Memory) Waited(address string) time.Duration {
	if m == nil {
		return 0
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if w := m.find(address); w != nil {
		return w.length(m.now())
	}
	return 0
}

// Reason returns the result of investigate, which finds out why an address is silent. It reuses that result for as long as the
// address is remembered, unless ctx has cut the investigation short.
func (m *Memory) Reason(ctx context.Context, address string, investigate func() error) error {
	m.mu.Lock()
	w := m.find(address)
	var reason error
	if w != nil {
		reason = w.reason
	}
	m.mu.Unlock()
	if reason != nil {
		return reason
	}

	reason = investigate()
	if w != nil && ctx.Err() == nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		w.reason = reason
	}
	return reason
}

// Announce reports whether the caller is the first who wants to tell the user about the wait for an address.
func (m *Memory) Announce(address string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	w := m.find(address)
	if w == nil || w.isAnnounced {
		return false
	}
	w.isAnnounced = true
	return true
}

// find returns the wait for an address, or nil. The caller must hold m.mu.
func (m *Memory) find(address string) *wait {
	w := m.waits[address]
	if w == nil || m.now().Sub(w.first) >= m.lifetime {
		return nil
	}
	return w
}

// begin records the start of an attempt, and returns how long the earlier attempts have taken.
func (m *Memory) begin(address string) (*wait, time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.now()
	w := m.find(address)
	if w == nil {
		w = &wait{first: now}
		m.waits[address] = w
	}

	waited := w.length(now)
	if w.attempts == 0 {
		w.since = now
	}
	w.attempts++
	return w, waited
}

func (m *Memory) end(address string, w *wait, isConnected bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	w.attempts--
	if w.attempts == 0 {
		w.earlier += m.now().Sub(w.since)
	}
	if isConnected {
		delete(m.waits, address)
	}
}

func (w *wait) length(now time.Time) time.Duration {
	if w.attempts == 0 {
		return w.earlier
	}
	return w.earlier + now.Sub(w.since)
}
