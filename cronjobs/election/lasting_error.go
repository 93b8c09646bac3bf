package election

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// lastingError tracks an error that persists over many attempts. It logs only when the failure begins and when it ends.
type lastingError struct {
	log                      *slog.Logger
	now                      func() time.Time
	level                    slog.Level
	startMessage, endMessage string // the log messages for the start and the end of the failure

	mu    sync.Mutex
	err   error // the latest error, or nil if nothing is failing
	since time.Time
}

func (t *lastingError) set(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil {
		t.since = t.now()
		t.log.Log(context.Background(), t.level, t.startMessage, "why", err, "hint", fail.Hint(err))
	}
	t.err = err
}

func (t *lastingError) resolve() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil {
		t.log.Info(t.endMessage)
	}
	t.err = nil
}

// forget clears the error without logging. The caller logs its own message.
func (t *lastingError) forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.err = nil
}

func (t *lastingError) get() (since time.Time, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil {
		return time.Time{}, nil
	}
	return t.since, t.err
}
