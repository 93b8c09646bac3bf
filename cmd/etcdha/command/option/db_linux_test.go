package option

import (
	"bytes"
	"encoding/binary"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot"
)

func TestTakeSnapshotNeedsRoomForOneDB(t *testing.T) {
	config := snapshot.EtcdConfig{Endpoints: []string{etcdtest.Start(t, nil)}, DialTimeout: time.Minute, CommandTimeout: time.Minute}
	c := new(cmdline.Call)
	c.Log, c.Now = slog.New(slog.DiscardHandler), time.Now
	spoolDir := t.TempDir()
	written := watchWrites(t, spoolDir)

	db, err := TakeSnapshot(t.Context(), c, config, spoolDir)
	expect.NoError(t, err)
	defer db.Close()

	expect.NoError(t, db.Readable())
	expect.Equal(t, "the snapshot has a digest", db.DB.HasDigest(), true)
	expect.Equal(t, "files written in the spool directory", written(), 1)
}

// The snapshot is read once from the connection, and once from the spool to verify it.
func TestTakeSnapshotVerifiesOnce(t *testing.T) {
	config := etcdtest.Cluster(t, throwaway.Options{Members: 1}).Config() // another process, whose reads do not count
	client := must.Get(config.Dial(config.Endpoints[0]))
	defer client.Close()
	for i := range 256 {
		must.Get(client.Put(t.Context(), strconv.Itoa(i), strings.Repeat("x", 32<<10)))
	}
	// Free pages are not verified, and their number depends on when etcd has committed.
	must.Get(client.Defragment(t.Context(), config.Endpoints[0]))

	c := new(cmdline.Call)
	c.Log, c.Now = slog.New(slog.DiscardHandler), time.Now
	self := must.Get(procfs.Self())
	before := must.Get(self.IO())

	db, err := TakeSnapshot(t.Context(), c, config, t.TempDir())
	expect.NoError(t, err)
	defer db.Close()

	after := must.Get(self.IO())
	size := float64(db.Report.TotalSize)
	expect.Equal(t, "times that the db was read", math.Round(float64(after.RChar-before.RChar)/size), 2)
	expect.Equal(t, "times that the db was written", math.Round(float64(after.WChar-before.WChar)/size), 1)
}

// watchWrites returns a function that counts the files in dir that were written since. It includes files without a name.
func watchWrites(t *testing.T, dir string) (count func() int) {
	fd := must.Get(unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK))
	t.Cleanup(func() { expect.NoError(t, unix.Close(fd)) })
	must.Get(unix.InotifyAddWatch(fd, dir, unix.IN_MODIFY))

	return func() int {
		buffer := make([]byte, 1<<20)
		n, err := unix.Read(fd, buffer)
		expect.NoError(t, err)

		names := make(map[string]bool)
		for events := bytes.NewBuffer(buffer[:n]); events.Len() > 0; {
			var event unix.InotifyEvent
			expect.NoError(t, binary.Read(events, binary.NativeEndian, &event))
			names[string(events.Next(int(event.Len)))] = true
		}
		return len(names)
	}
}
