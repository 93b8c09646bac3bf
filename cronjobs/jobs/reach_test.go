package jobs

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

func TestStoreThatDeniesReadsIsUnreachable(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	var isDenied atomic.Bool
	w.through("local", &faulty{open: func(context.Context, string) error {
		if isDenied.Load() {
			return fs.ErrPermission
		}
		return nil
	}})

	ids, worker := w.save(2), w.worker()
	s := worker.configured[0]
	w.must(worker.refresh(t.Context(), s))

	isDenied.Store(true)
	if worker.reachStore(t.Context(), s) == nil {
		t.Error("the store counts as reached")
	}

	w.must(os.RemoveAll(filepath.Dir(w.file("local", ids[1], "manifest.json"))))
	w.must(worker.reachStore(t.Context(), s)) // S3 can deny a missing key
}
