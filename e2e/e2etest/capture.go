package e2etest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage/file"
)

// Capture is a cluster whose changes are kept in a store.
type Capture struct {
	*Cluster
	T         *testing.T
	Store     string
	SealFlags []string // flags of the commands that write to the store
	OpenFlags []string // flags of the commands that read it
	Process   *Process
}

// NewCapture prepares a capture into an encrypted store in a directory. It does not start the capture.
func NewCapture(t *testing.T, c *Cluster) *Capture {
	t.Helper()
	dir := t.TempDir()
	key := filepath.Join(dir, "key.txt")
	MustRun(t, "age-keygen", "-o", key)
	recipient := string(bytes.TrimSpace([]byte(MustRun(t, "age-keygen", "-y", key))))
	return &Capture{
		Cluster:   c,
		T:         t,
		Store:     filepath.Join(dir, "backups"),
		SealFlags: []string{"--encrypt-to", recipient},
		OpenFlags: []string{"--identity", key},
	}
}

// WriteArgs returns the arguments of a command that writes to the store.
func (c *Capture) WriteArgs(args ...string) []string {
	return slices.Concat(c.Flags(), args, []string{"--store", c.Store}, c.SealFlags)
}

// ReadArgs returns the arguments of a command that reads the store.
func (c *Capture) ReadArgs(args ...string) []string {
	return slices.Concat(args, []string{"--store", c.Store}, c.OpenFlags)
}

// Start starts a capture, and waits until it works.
func (c *Capture) Start(flags ...string) *Process {
	c.T.Helper()
	c.Process = StartEtcdha(c.T, With(c.WriteArgs("snapshot", "capture"), flags...)...)
	wait.Until(c.T, "the capture works", c.Process.Saying("msg=capturing"))
	return c.Process
}

// Stop ends the capture after it has stored everything.
func (c *Capture) Stop() {
	c.T.Helper()
	c.UntilCaughtUp()
	c.Process.AskToEnd()
	c.Process.UntilEnded()
}

// Save takes a backup into the store.
func (c *Capture) Save() {
	c.T.Helper()
	MustEtcdha(c.T, c.WriteArgs("snapshot", "save")...)
}

// Put returns the revision of the change.
func (c *Capture) Put(key, value string, options ...clientv3.OpOption) int64 {
	c.T.Helper()
	r, err := c.Client.Put(c.T.Context(), key, value, options...)
	if err != nil {
		c.T.Fatal(err)
	}
	return r.Header.Revision
}

// PutStored is like [Capture.Put], and waits until the change is in a segment.
func (c *Capture) PutStored(key, value string) int64 {
	c.T.Helper()
	revision := c.Put(key, value)
	c.UntilCaughtUp()
	return revision
}

// UntilCaughtUp waits until "snapshot get now" has the cluster's records, compaction and leases. It returns that snapshot.
func (c *Capture) UntilCaughtUp() (live *DBState) {
	c.T.Helper()
	wait.Until(c.T, "now is the same as a snapshot of the cluster", func(context.Context) error {
		live = c.Live()
		name := filepath.Join(c.T.TempDir(), "now.db")
		defer func() { _ = os.Remove(name) }()
		err := TryRun(c.T, Tool("etcdha"), slices.Concat(c.Flags(), []string{"snapshot", "get", "now", name, "--store", c.Store}, c.OpenFlags)...)
		if err != nil {
			return err
		}
		got := readState(c.T, name)
		if difference := got.Differs(live, 0); difference != "" {
			return errors.New(difference)
		}
		return wait.That(slices.Equal(got.Leases, live.Leases), "leases %v, the cluster has %v", got.Leases, live.Leases)
	})
	return live
}

// Live returns a snapshot of the first member.
func (c *Capture) Live() *DBState {
	c.T.Helper()
	var data []byte
	wait.Until(c.T, "the first member is up to date and sends a snapshot", func(ctx context.Context) error {
		if _, err := c.Client.Get(ctx, "x"); err != nil {
			return err
		}
		stream, err := c.Client.SnapshotWithVersion(ctx)
		if err != nil {
			return err
		}
		defer stream.Snapshot.Close()
		data, err = io.ReadAll(stream.Snapshot)
		return err
	})
	return parseState(c.T, data)
}

// At returns the state at a revision, as read from the store.
func (c *Capture) At(revision int64) *DBState {
	c.T.Helper()
	return c.Get("--rev", strconv.FormatInt(revision, 10))
}

// Get runs snapshot get, and returns the state in the file that it writes.
func (c *Capture) Get(what ...string) *DBState {
	c.T.Helper()
	name := filepath.Join(c.T.TempDir(), "at.db")
	defer func() { _ = os.Remove(name) }()
	MustEtcdha(c.T, c.ReadArgs(slices.Concat([]string{"snapshot", "get"}, what, []string{name})...)...)
	return readState(c.T, name)
}

// ExpectFailure runs a command that reads the store, and expects an exit code and some texts on stderr.
func (c *Capture) ExpectFailure(code int, args []string, want ...string) {
	c.T.Helper()
	_, stderr, got := Etcdha(c.T, c.ReadArgs(args...)...)
	if got != code {
		c.T.Errorf("%s: exit %d, want %d\n%s", args, got, code, stderr)
	}
	ExpectAll(c.T, stderr, want...)
}

// Periods returns the periods that snapshot list --history prints.
func (c *Capture) Periods() (periods []snapshot.Period) {
	c.T.Helper()
	Unmarshal(c.T, MustEtcdha(c.T, c.ReadArgs("snapshot", "list", "--history", "-w=json")...), &periods)
	return periods
}

// Segments returns the files of the only log, in order.
func (c *Capture) Segments() []string {
	c.T.Helper()
	files, err := filepath.Glob(filepath.Join(c.Store, "*", "*", "log", "[0-9]*"))
	if err != nil {
		c.T.Fatal(err)
	}
	return files
}

// SegmentOf returns the file of the segment that has only this revision.
func (c *Capture) SegmentOf(revision int64) string {
	c.T.Helper()
	for _, name := range c.Segments() {
		if data, _ := os.ReadFile(name); bytes.Contains(data, fmt.Appendf(nil, `"first":%d,"last":%[1]d,`, revision)) {
			return name
		}
	}
	c.T.Fatalf("no segment has only revision %d", revision)
	return ""
}

// Log opens the only log without its keys.
func (c *Capture) Log() *changelog.Log {
	c.T.Helper()
	store, err := file.Open(c.T.Context(), &url.URL{Scheme: "file", Path: c.Store}, false)
	if err != nil {
		c.T.Fatal(err)
	}
	return &changelog.Log{Store: store, Cluster: "default", Lineage: filepath.Base(filepath.Dir(filepath.Dir(c.Segments()[0])))}
}

// Grant returns a new lease with a TTL in seconds.
func (c *Capture) Grant(ttl int64) clientv3.LeaseID {
	c.T.Helper()
	lease, err := c.Client.Grant(c.T.Context(), ttl)
	if err != nil {
		c.T.Fatal(err)
	}
	return lease.ID
}
