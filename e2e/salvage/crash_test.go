package salvage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership/host"
)

// A crash is what a killed cluster has left, and what it had acknowledged.
type crash struct {
	*load
	version string
	purged  bool // the WAL lacks its beginning
	hash    *pb.HashKVResponse
	disks   []disk   // of each member
	earlier [][]disk // the same at earlier moments, the oldest first
	backups [][]byte // the first one is older than the WAL, if that was purged
	store   string   // has the last backup

	dirs, endpoints []string
	flags           [][]string
	running         []*exec.Cmd
}

// A disk has the files below member/. They keep only the beginning of the zeros that etcd has allocated at their end.
type disk map[string][]byte

const (
	dbFile    = "snap/db"
	blockSize = 4096
)

func startCluster(t *testing.T, version string, members int, random *rand.Rand) *crash {
	c := &crash{version: version, store: t.TempDir()}
	c.configure(t, members)
	c.start(t)
	c.load = newLoad(t, e2etest.Connect(t, c.endpoints[0]), random)
	return c
}

// newCrash runs a cluster through compactions and a defragmentation, and kills it.
func newCrash(t *testing.T, version string, members int, purged bool, random *rand.Rand) *crash {
	c := startCluster(t, version, members, random)
	c.run(250)
	c.compact()
	c.backUp()
	c.run(80)

	c.purged = purged
	if purged {
		c.purgeWAL()
	}

	for i, writes := range []int{60, 60, 40, 15, 5} {
		c.run(writes)
		switch i {
		case 0:
			c.do(func(ctx context.Context) error { _, err := c.client.Defragment(ctx, c.endpoints[0]); return err })
			c.backUp()
		case 1:
			c.compact()
		}
		c.awaitCommit()
		c.earlier = append(c.earlier, c.readDisks())
	}

	c.run(12)
	c.awaitCommit()
	c.run(8) // most of them are only in the WAL

	c.hash = e2etest.HashAt(t, c.client, 0)
	c.kill()
	c.disks = c.readDisks()
	return c
}

func (c *crash) configure(t *testing.T, members int) {
	var initial []string
	for i := range members {
		dir, name, peer, client := t.TempDir(), fmt.Sprint("m", i+1), "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
		c.dirs, c.endpoints, initial = append(c.dirs, dir), append(c.endpoints, client), append(initial, name+"="+peer)
		c.flags = append(c.flags, []string{
			"--name=" + name, "--data-dir=" + dir, "--snapshot-count=100", "--max-wals=1",
			"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
			"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
		})
	}
	for i := range c.flags {
		c.flags[i] = append(c.flags[i], "--initial-cluster="+strings.Join(initial, ","))
	}
}

func (c *crash) start(t *testing.T) {
	for i, flags := range c.flags {
		c.running = append(c.running, e2etest.StartEtcdOf(t, "etcd"+c.version, c.dirs[i], flags))
	}
	for _, endpoint := range c.endpoints {
		e2etest.UntilHealthy(t, endpoint)
	}
}

func (c *crash) kill() {
	for _, member := range c.running {
		expect.NoError(c.t, member.Process.Kill())
	}
	for _, member := range c.running {
		_ = member.Wait()
	}
	c.running = nil
}

// purgeWAL fills the first WAL file with conflicts, and restarts the members after a snapshot of raft. They purge when they start.
func (c *crash) purgeWAL() {
	all := func(pattern string, want int) bool {
		return !slices.ContainsFunc(c.dirs, func(dir string) bool {
			names, _ := filepath.Glob(filepath.Join(dir, "member/wal", pattern))
			return len(names) != want
		})
	}

	for i := 0; !all("*1-*.wal", 1); i++ {
		size := 1_000_000
		if i > 62 { // little of it gets into the next file
			size /= 50
		}
		c.write("/filler", 1, clientv3.OpPut("/filler", strings.Repeat("x", size)))
	}

	c.run(110)
	c.awaitCommit()
	c.kill()
	c.start(c.t)
	wait.Until(c.t, "the first WAL file is purged", func(context.Context) error {
		c.run(1)
		return wait.That(all("*.wal", 1), "it is there")
	})
}

func (c *crash) backUp() {
	file := filepath.Join(c.t.TempDir(), "snapshot.db")
	e2etest.MustEtcdha(c.t, "snapshot", "save", file, "--store="+c.store, "--endpoints="+c.endpoints[0])
	data, err := os.ReadFile(file)
	expect.NoError(c.t, err)
	c.backups = append(c.backups, data)
}

// awaitCommit waits until the db of each member has all writes.
func (c *crash) awaitCommit() {
	for _, dir := range c.dirs {
		wait.Until(c.t, "the db is committed", func(ctx context.Context) error {
			revision := host.ReadDB(ctx, slog.New(slog.DiscardHandler), datadir.In(dir).DB).Revision
			return wait.That(revision >= c.revision(), "it has revision %d", revision)
		})
	}
}

func (c *crash) readDisks() (all []disk) {
	for _, dir := range c.dirs {
		d, member := make(disk), os.DirFS(filepath.Join(dir, "member"))
		for _, pattern := range []string{dbFile, "snap/*.snap", "wal/*.wal"} {
			names, _ := fs.Glob(member, pattern)
			for _, name := range names {
				if f, err := member.Open(name); err == nil { // etcd may just have purged it
					d[name] = readUsed(c.t, f)
				}
			}
		}
		all = append(all, d)
	}
	return all
}

func readUsed(t *testing.T, f io.ReadCloser) []byte {
	defer f.Close()
	var data bytes.Buffer
	for zeros := make([]byte, 16*blockSize); !bytes.HasSuffix(data.Bytes(), zeros); {
		_, err := io.CopyN(&data, f, blockSize)
		if errors.Is(err, io.EOF) {
			break
		}
		expect.NoError(t, err)
	}
	return data.Bytes()
}

// writeTo writes a data directory, and returns its name.
func (d disk) writeTo(t *testing.T, dir string) string {
	for name, data := range d {
		name = filepath.Join(dir, "member", name)
		expect.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		expect.NoError(t, os.WriteFile(name, data, 0o600))
	}
	return dir
}

// newest returns the name of the newest file with a suffix, or "".
func (d disk) newest(suffix string) (newest string) {
	for name := range d {
		if strings.HasSuffix(name, suffix) {
			newest = max(newest, name)
		}
	}
	return newest
}
