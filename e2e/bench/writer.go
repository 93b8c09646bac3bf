package main

import (
	"context"
	"sync/atomic"
	"time"
)

// alone is how long a writer writes before a job starts, to find its rate.
const alone = 2 * time.Second

// writer is a client that puts small values, one after the other.
type writer struct {
	puts    atomic.Int64
	slowest atomic.Int64 // nanoseconds of the slowest put since started
	rate    float64      // puts a second without other work
	started time.Time
	before  int64 // puts until then
	stop    func()
}

// startWriter returns when the rate of the writer is known.
func (m *member) startWriter(ctx context.Context) (*writer, error) {
	ctx, cancel := context.WithCancel(ctx)
	w, ended := new(writer), make(chan struct{})
	w.stop = func() {
		cancel()
		<-ended
	}

	value := string(value(0, 0, 100))
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			start := time.Now()
			if _, err := m.client.Put(ctx, "/writer", value); err == nil {
				w.puts.Add(1)
				w.slowest.Store(max(w.slowest.Load(), int64(time.Since(start))))
			}
		}
	}()

	select {
	case <-ctx.Done():
		w.stop()
		return nil, ctx.Err()
	case <-time.After(alone):
	}

	w.before, w.started = w.puts.Load(), time.Now()
	w.slowest.Store(0)
	w.rate = float64(w.before) / alone.Seconds()
	return w, nil
}

// lost returns how many more puts there would have been since the start without other work.
func (w *writer) lost() float64 {
	return w.rate*time.Since(w.started).Seconds() - float64(w.puts.Load()-w.before)
}
