package daemon

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/timer"
)

// fileWait is the timeout for reading the configuration or a file that it names. The file may be on a network mount whose
// server is gone, and must not block the daemon.
const fileWait = 10 * time.Second

var errHangs = errors.New("the file system is not responding, perhaps because of a hung network mount")

// fileReader reads files that may hang. Concurrent callers share one read of a file and its timeout.
//
// A read hangs forever if its mount was detached, even after the file is mounted again. Therefore fileReader eventually starts a
// new read. The wait before each new read doubles, so that hung reads do not pile up.
type fileReader struct {
	now func() time.Time

	mu      sync.Mutex
	pending map[string]*pendingRead // the reads in progress, by file name
}

// pendingRead is a read of a file that runs in the background.
type pendingRead struct {
	*timer.Call[[]byte]
	started    time.Time
	retryAfter time.Duration // how long the read may hang before a new read is started
}

func (f *fileReader) read(name string) ([]byte, error) {
	r := f.startRead(name)

	timeout := time.NewTimer(max(0, fileWait-f.now().Sub(r.started)))
	defer timeout.Stop()

	data, err := r.Wait(context.Background(), 0, timeout.C)
	if errors.Is(err, timer.ErrAbandoned) {
		return nil, fail.WithHint(&fs.PathError{Op: "read", Path: name, Err: errHangs},
			"keep the configuration and its secrets on a local disk")
	}
	return data, err
}

// startRead returns the read of a file that is in progress, or starts a new read.
func (f *fileReader) startRead(name string) *pendingRead {
	f.mu.Lock()
	defer f.mu.Unlock()

	r := &pendingRead{started: f.now(), retryAfter: 2 * fileWait}
	if last := f.pending[name]; last != nil {
		if r.started.Sub(last.started) < last.retryAfter {
			return last
		}
		r.retryAfter = 2 * last.retryAfter
	}

	r.Call = timer.Start(func() ([]byte, error) {
		defer f.finish(name, r)
		return textfile.Read(name)
	})
	if f.pending == nil {
		f.pending = make(map[string]*pendingRead)
	}
	f.pending[name] = r
	return r
}

// finish removes a finished read, unless a newer read has replaced it.
func (f *fileReader) finish(name string, r *pendingRead) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pending[name] == r {
		delete(f.pending, name)
	}
}

// forget abandons all reads in progress, so that the next caller starts a new read of a hung file.
func (f *fileReader) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending = nil
}
