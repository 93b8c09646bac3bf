package jobs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// Key files on a dead mount delay a worker only for keysWait, and not again with each reload. A FIFO without
// a writer hangs in the same way.
func TestKeyFilesHang(t *testing.T) {
	w := newStoresWorld(t, "local")
	w.stores.keysWait = 50 * time.Millisecond
	name := filepath.Join(t.TempDir(), "verify.pem")
	w.must(unix.Mkfifo(name, 0o600))
	w.config.Encryption.VerifyKeyFiles = []string{name}

	for _, want := range []string{"cluster production: read keys: timed out after 50ms",
		"read keys: an earlier read has been hanging since "} {
		_, err := New(w.config, w.options())
		expect.Contains(t, err, want)
		if errors.Is(err, fail.ErrUsage) {
			t.Errorf("got the usage error %v, want another kind", err)
		}
		expect.Contains(t, fail.Hint(err), "mount")
	}

	f, err := os.OpenFile(name, os.O_WRONLY, 0) // the mount answers again
	w.must(err)
	w.must(f.Close())
	wait.Until(w, "the keys are read", func(context.Context) error {
		w.stores.keysWait = wait.Patience
		w.must(os.RemoveAll(name))
		w.must(os.WriteFile(name, []byte("not a key"), 0o600))
		_, err := New(w.config, w.options())
		return errorIs(err, fail.ErrUsage)
	})
	if n := len(w.stores.files); n != 0 {
		t.Errorf("%d calls are remembered", n)
	}
}
