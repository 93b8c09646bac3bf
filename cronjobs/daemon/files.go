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

// fileWait limits the time to read a file for the configuration. The file may be on a mount whose server is gone, and
// must not block everything else.
const fileWait = 10 * time.Second

var errHangs = errors.New("the file system is not responding, perhaps because of a hung network mount")

// files reads files that may hang. Each file is read once at a time. Another caller waits for the rest of that time. A mount can be
// detached and mounted again, and then a read of the old one hangs for ever. So a file that hangs is read once more when it has hung
// for twice as long as before: reads that hang do not pile up.
type files struct {
	now func() time.Time

	mu    sync.Mutex
	going map[string]*reading
}

type reading struct {
	*timer.Call[[]byte]
	began time.Time
	lasts time.Duration // after this time, the file is read once more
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

func (f *files) over(name string, r *reading) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.going[name] == r {
		delete(f.going, name)
	}
}

// forget lets the next reader of a file that hangs read it once more.
func (f *files) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.going = nil
}
