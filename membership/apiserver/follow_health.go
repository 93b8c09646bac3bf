package apiserver

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/etcdha/etcdha/internal/listen"
)

// missedPeriods is the number of periods without a check after which a follower is considered dead. It allows for one
// slow check and one late check.
const missedPeriods = 3

// health holds the follower's status for the HTTP health endpoints. It is safe for concurrent use.
type health struct {
	mu            sync.Mutex
	lastHeartbeat time.Time // set to a future time while a slow operation runs
	detail        string    // status text from the last check
	err           error
}

// heartbeat records that the follower is alive. Before a long step, the caller passes a time in the future.
func (h *health) heartbeat(at time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lastHeartbeat = at
}

func (h *health) recordCheck(now time.Time, err error, detail string) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.lastHeartbeat = now
	h.detail = detail
	h.err = err
}

// last returns the result of the last check.
func (h *health) last() (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.err == nil && h.detail == "" {
		return "", errors.New("the first check has not finished yet")
	}
	return h.detail, h.err
}

// state returns a human-readable status that says whether the server list is up to date.
func (f *Follower) state() string {
	if f.pending.exists() {
		return fmt.Sprintf("the server list has been out of date since %s", f.pending.since.UTC().Format(time.RFC3339))
	}
	return "in step"
}

// Handler returns an HTTP handler for these paths:
//   - /healthz fails if no check has run for three periods.
//   - /readyz fails, with the reason, if the last check failed.
//   - /metrics serves Prometheus metrics.
func (f *Follower) Handler() http.Handler {
	metrics := promhttp.HandlerFor(f.metrics.registry, promhttp.HandlerOpts{})
	return listen.Health{Alive: f.alive, Ready: f.health.last, Metrics: metrics}.Routes()
}

func (f *Follower) alive() (string, error) {
	f.health.mu.Lock()
	defer f.health.mu.Unlock()

	if idle := f.Now().Sub(f.health.lastHeartbeat); idle > missedPeriods*f.Period+checkTimeout {
		return "", fmt.Errorf("no check for %s", idle.Round(time.Second))
	}
	return "ok", nil
}
