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

// files reads files that may hang. Concurrent callers share one read of a file and its timeout.
//
// A read hangs forever if its mount was detached, even after the file is mounted again. Therefore files eventually starts a
// new read. The wait before each new read doubles, so that hung reads do not pile up.
type files struct {
	now func() time.Time

	mu    sync.Mutex
	going map[string]*reading // the reads in progress, by file name
}

// reading is a read of a file that runs in the background.
type reading struct {
	*timer.Call[[]byte]
	began time.Time
	lasts time.Duration // how long the read may hang before a new read is started
}

func (f *files) read(name string) ([]byte, error) {
	r := f.reading(name)

	late := time.NewTimer(max(0, fileWait-f.now().Sub(r.began)))
	defer late.Stop()

	data, err := r.Wait(context.Background(), 0, late.C)
	if errors.Is(err, timer.ErrAbandoned) {
		return nil, fail.WithHint(&fs.PathError{Op: "read", Path: name, Err: errHangs},
			"keep the configuration and its secrets on a local disk")
	}
	return data, err
}

// reading returns the read of a file that is in progress, or starts a new read.
func (f *files) reading(name string) *reading {
	f.mu.Lock()
	defer f.mu.Unlock()

	r := &reading{began: f.now(), lasts: 2 * fileWait}
	if last := f.going[name]; last != nil {
		if r.began.Sub(last.began) < last.lasts {
			return last
		}
		r.lasts = 2 * last.lasts
	}

	r.Call = timer.Start(func() ([]byte, error) {
		defer f.over(name, r)
		return textfile.Read(name)
	})
	if f.going == nil {
		f.going = make(map[string]*reading)
	}
	f.going[name] = r
	return r
}

// over removes a finished read, unless a newer read has replaced it.
func (f *files) over(name string, r *reading) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.going[name] == r {
		delete(f.going, name)
	}
}

// forget abandons all reads in progress, so that the next caller starts a new read of a hung file.
func (f *files) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.going = nil
}
