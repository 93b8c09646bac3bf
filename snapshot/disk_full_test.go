package snapshot_test

import (
	"errors"
	"os/signal"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
)

// A save returns the error of a full disk at once, even if the member continues to send.
func TestFullDiskEndsSave(t *testing.T) {
	for _, destination := range destinations {
		t.Run(destination, func(t *testing.T) {
			gone := make(chan struct{})
			blob := &pb.SnapshotResponse{Blob: make([]byte, 32<<10), RemainingBytes: 1 << 40}
			member := newSource(t, newKubernetes(t))
			member.snapshot = func(s snapshotStream) error {
				defer close(gone)
				for {
					if err := s.Send(blob); err != nil {
						return err
					}
				}
			}
			s := newSaving(t, member, destination)
			fullAfter(t, 16<<20)
			err := s.mustFail("write spool: ")
			if !errors.Is(err, syscall.EFBIG) || kindOf(err) != nil {
				t.Errorf("error %v", err)
			}
			hint := "choose a FILE in a directory with more free space" // FILE is its own spool
			if destination == "store" || destination == "out" {
				hint = "choose a spool directory with more free space"
			}
			if fail.Hint(err).Text != hint {
				t.Errorf("hint %q", fail.Hint(err))
			}
			<-gone // the stream is closed, not abandoned
			s.wantUntouched()
			s.wantEmptyStore()
		})
	}
}

// fullAfter limits the size of files to size bytes until the test ends, which has the same effect as a full
// disk. The limit must be larger than the test log, which names every opened file. The name of this file
// makes its test run before those that open a hundred thousand files.
func fullAfter(t testing.TB, size uint64) {
	var before unix.Rlimit
	must.Do(unix.Getrlimit(unix.RLIMIT_FSIZE, &before))
	signal.Ignore(unix.SIGXFSZ) // the write then returns an error
	must.Do(unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: before.Max}))
	t.Cleanup(func() {
		must.Do(unix.Setrlimit(unix.RLIMIT_FSIZE, &before))
		signal.Reset(unix.SIGXFSZ)
	})
}
