package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// arrivals has the times at which the segments of a log were seen in a store, at most sampleInterval late.
type arrivals struct {
	mu       sync.Mutex
	segments []arrival // segments[0] is segment number 1
}

type arrival struct {
	last int64 // revision
	seen time.Time
}

// watchArrivals looks for the next segment in the store in dir, until done is closed. It reads only headers.
func watchArrivals(dir string, done <-chan struct{}) *arrivals {
	a := new(arrivals)
	go func() {
		var logs []string
		for {
			select {
			case <-done:
				return
			case <-time.After(sampleInterval):
			}
			if len(logs) == 0 {
				logs, _ = filepath.Glob(filepath.Join(dir, "*", "*", changelog.Dir)) // a failure shows as a timeout
			}
			for found := len(logs) > 0; found; {
				found = a.readNext(logs[0])
			}
		}
	}()
	return a
}

// readNext reports whether the log in dir has the next segment. docs/store-format.md has its name and its first line.
func (a *arrivals) readNext(dir string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	f, err := os.Open(filepath.Join(dir, fmt.Sprintf("%012d", len(a.segments)+1)))
	if err != nil {
		return false
	}
	defer f.Close()
	var h changelog.Header
	if json.NewDecoder(f).Decode(&h) != nil {
		return false
	}
	a.segments = append(a.segments, arrival{h.Last, time.Now()})
	return true
}

// arrivalTimeout ends a bench whose capture does not work.
const arrivalTimeout = time.Minute

// of waits for the first segment that reaches a revision, and returns when it was seen.
func (a *arrivals) of(ctx context.Context, revision int64) (time.Time, error) {
	for start := time.Now(); time.Since(start) < arrivalTimeout; {
		a.mu.Lock()
		segments := a.segments
		a.mu.Unlock()
		if i := sort.Search(len(segments), func(i int) bool { return segments[i].last >= revision }); i < len(segments) {
			return segments[i].seen, nil
		}
		if err := timer.Sleep(ctx, sampleInterval); err != nil {
			return time.Time{}, err
		}
	}
	return time.Time{}, fmt.Errorf("the capture has not stored revision %d within %s", revision, arrivalTimeout)
}

// lags waits until the store has all puts. For each put, it returns the time from its acknowledgement to its arrival in the store.
func (a *arrivals) lags(ctx context.Context, puts []put) ([]time.Duration, error) {
	lags := make([]time.Duration, len(puts))
	for i, p := range puts {
		seen, err := a.of(ctx, p.revision)
		if err != nil {
			return nil, err
		}
		lags[i] = seen.Sub(p.done)
	}
	return lags, nil
}
