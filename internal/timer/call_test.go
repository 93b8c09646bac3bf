package timer

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestWithin(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	if got, err := Within(t.Context(), log, 0, func() (string, error) { return "read", nil }); got != "read" || err != nil {
		t.Errorf("a call that returns: %q, %v", got, err)
	}
	_, err := Within(t.Context(), log, 0, func() (string, error) { panic("bad file") })
	if err == nil || !strings.Contains(err.Error(), "bad file") {
		t.Errorf("a panic: %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	hangs := make(chan struct{})
	defer close(hangs)
	if _, err := Within(ended, log, 0, func() (string, error) { <-hangs; return "late", nil }); !errors.Is(err, ErrAbandoned) {
		t.Errorf("a call that hangs: %v", err)
	}
	if got, err := Within(ended, log, time.Hour, func() (string, error) { return "read", nil }); got != "read" || err != nil {
		t.Errorf("a call that returns within its grace: %q, %v", got, err)
	}
}

// Each of several callers waits for the same call, and gets its result unless its own time is over first.
func TestSharedCall(t *testing.T) {
	answers := make(chan struct{})
	call := Start(func() (string, error) { <-answers; return "read", nil })
	late := make(chan time.Time, 1)
	late <- time.Time{}
	if _, err := call.Wait(t.Context(), 0, late); !errors.Is(err, ErrAbandoned) {
		t.Errorf("the first caller: %v", err)
	}
	close(answers)
	for range 2 {
		if got, err := call.Wait(t.Context(), 0, nil); got != "read" || err != nil {
			t.Errorf("a later caller: %q, %v", got, err)
		}
	}
	late <- time.Time{}
	if got, err := call.Wait(t.Context(), 0, late); got != "read" || err != nil {
		t.Errorf("a caller without time, when the call has returned: %q, %v", got, err)
	}
}
