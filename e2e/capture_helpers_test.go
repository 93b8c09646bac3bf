package e2e

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage/file"
)

// captured is a cluster whose changes are kept in a store.
type captured struct {
	*cluster
	t       *testing.T
	store   string
	sealing []string // flags of what writes to the store
	opening []string // flags of what reads it
	process *daemon
}

// newCaptured does not start the capture. Its store is a directory, and is encrypted.
func newCaptured(t *testing.T, c *cluster) *captured {
	t.Helper()
	dir := t.TempDir()
	key := filepath.Join(dir, "key.txt")
	must(t, "age-keygen", "-o", key)
	recipient := string(bytes.TrimSpace([]byte(must(t, "age-keygen", "-y", key))))
	return &captured{cluster: c, t: t, store: filepath.Join(dir, "backups"), sealing: []string{"--encrypt-to", recipient}, opening: []string{"--identity", key}}
}

func (c *captured) writing(args ...string) []string {
	return slices.Concat(c.flags(), args, []string{"--store", c.store}, c.sealing)
}

// reading returns the arguments of a command that reads the store.
func (c *captured) reading(args ...string) []string {
	return slices.Concat(args, []string{"--store", c.store}, c.opening)
}

// start starts a capture, and waits until it works.
func (c *captured) start() *daemon {
	c.t.Helper()
	c.process = startCommand(c.t, c.writing("snapshot", "capture")...)
	wait.Until(c.t, "the capture works", c.process.saying("msg=capturing"))
	return c.process
}

// stop ends the capture after it has stored everything.
func (c *captured) stop() {
	c.t.Helper()
	c.caughtUp()
	c.process.askToEnd()
	c.process.hasEnded()
}

func (c *captured) save() {
	c.t.Helper()
	mustEtcdha(c.t, c.writing("snapshot", "save")...)
}

// put returns the revision of the change.
func (c *captured) put(key, value string, options ...clientv3.OpOption) int64 {
	c.t.Helper()
	r, err := c.client.Put(c.t.Context(), key, value, options...)
	if err != nil {
		c.t.Fatal(err)
	}
	return r.Header.Revision
}

// putStored is put, and waits until the change is in a segment.
func (c *captured) putStored(key, value string) int64 {
	c.t.Helper()
	revision := c.put(key, value)
	c.caughtUp()
	return revision
}

// caughtUp waits until now is what the cluster has: the same records, compaction and leases. It returns that snapshot.
func (c *captured) caughtUp() (live *dbState) {
	c.t.Helper()
	wait.Until(c.t, "now is the same as a snapshot of the cluster", func(context.Context) error {
		live = c.live()
		name := filepath.Join(c.t.TempDir(), "now.db")
		defer func() { _ = os.Remove(name) }()
		if err := attempt(c.t, tool("etcdha"), slices.Concat(c.flags(), []string{"snapshot", "get", "now", name, "--store", c.store}, c.opening)...); err != nil {
			return err
		}
		got := readState(c.t, name)
		if difference := got.differs(live, 0); difference != "" {
			return errors.New(difference)
		}
		return wait.That(slices.Equal(got.leases, live.leases), "leases %v, the cluster has %v", got.leases, live.leases)
	})
	return live
}

// live returns a snapshot of the first member.
func (c *captured) live() *dbState {
	c.t.Helper()
	var data []byte
	wait.Until(c.t, "the first member is up to date and sends a snapshot", func(ctx context.Context) error {
		if _, err := c.client.Get(ctx, "x"); err != nil {
			return err
		}
		stream, err := c.client.SnapshotWithVersion(ctx)
		if err != nil {
			return err
		}
		defer stream.Snapshot.Close()
		data, err = io.ReadAll(stream.Snapshot)
		return err
	})
	return parseState(c.t, data)
}

// at returns what the store gives for a revision.
func (c *captured) at(revision int64) *dbState {
	c.t.Helper()
	return c.get("--rev", strconv.FormatInt(revision, 10))
}

// get returns what snapshot get writes.
func (c *captured) get(what ...string) *dbState {
	c.t.Helper()
	name := filepath.Join(c.t.TempDir(), "at.db")
	defer func() { _ = os.Remove(name) }()
	mustEtcdha(c.t, c.reading(slices.Concat([]string{"snapshot", "get"}, what, []string{name})...)...)
	return readState(c.t, name)
}

// fails runs a command that reads the store, and expects an exit code and some texts on stderr.
func (c *captured) fails(code int, args []string, want ...string) {
	c.t.Helper()
	_, stderr, got := etcdha(c.t, c.reading(args...)...)
	if got != code {
		c.t.Errorf("%s: exit %d, want %d\n%s", args, got, code, stderr)
	}
	saysAll(c.t, stderr, want...)
}

func saysAll(t *testing.T, text string, want ...string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// periods returns what snapshot list --history says.
func (c *captured) periods() (periods []snapshot.Period) {
	c.t.Helper()
	unmarshal(c.t, mustEtcdha(c.t, c.reading("snapshot", "list", "--history", "-w=json")...), &periods)
	return periods
}

// serve restores a single member into a data directory, starts its etcd, and returns a client and what the restore printed.
func serve(t *testing.T, dataDir string, restore ...string) (client *clientv3.Client, out string) {
	t.Helper()
	peer, address := "http://"+freeAddress(t), "http://"+freeAddress(t)
	stdout, stderr, code := etcdha(t, with(restore, "--data-dir", dataDir, "--name=m1", "--initial-cluster=m1="+peer, "--initial-advertise-peer-urls="+peer)...)
	if code != 0 {
		t.Fatalf("%s: exit %d\n%s", restore, code, stderr)
	}
	startEtcd(t, t.TempDir(), append(printedFlags(t, stdout, "m1"), "--listen-client-urls="+address, "--advertise-client-urls="+address))
	client = connect(t, address)
	untilItServes(t, client)
	return client, stdout + stderr
}

// value returns the newest value of a key in the db, or "".
func (c *dbState) value(t *testing.T, key string) (value string) {
	t.Helper()
	err := c.db.ForEachLive(t.Context(), func(r dbfile.Record) error {
		if string(r.Key) == key {
			value = string(r.Value)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// segments returns the files of the only log, in order.
func (c *captured) segments() []string {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(c.store, "*", "*", "log", "[0-9]*"))
	if err != nil {
		c.t.Fatal(err)
	}
	return files
}

// segmentOf returns the file of the segment that has only this revision.
func (c *captured) segmentOf(revision int64) string {
	c.t.Helper()
	for _, name := range c.segments() {
		if data, _ := os.ReadFile(name); bytes.Contains(data, fmt.Appendf(nil, `"first":%d,"last":%[1]d,`, revision)) {
			return name
		}
	}
	c.t.Fatalf("no segment has only revision %d", revision)
	return ""
}

// log opens the only log without its keys.
func (c *captured) log() *changelog.Log {
	c.t.Helper()
	store, err := file.Open(c.t.Context(), &url.URL{Scheme: "file", Path: c.store}, false)
	if err != nil {
		c.t.Fatal(err)
	}
	return &changelog.Log{Store: store, Cluster: "default", Lineage: filepath.Base(filepath.Dir(filepath.Dir(c.segments()[0])))}
}

// dbState is what a db has.
type dbState struct {
	*dbfile.Report
	db      *dbfile.File
	records [][2]string // the pairs of the key bucket, as they are stored
	leases  []dbfile.Lease
}

func readState(t *testing.T, name string) *dbState {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return parseState(t, data)
}

func parseState(t *testing.T, data []byte) *dbState {
	t.Helper()
	db, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	c := &dbState{db: db}
	if c.Report, err = db.Inspect(t.Context()); err != nil {
		t.Fatal(err)
	}
	err = db.ForEach(t.Context(), dbfile.BucketKey, nil, func(key, value []byte) error {
		c.records = append(c.records, [2]string{string(key), string(value)})
		return nil
	})
	if err == nil {
		err = db.ForEachLease(t.Context(), func(l dbfile.Lease) error {
			c.leases = append(c.leases, dbfile.Lease{ID: l.ID, TTL: l.TTL})
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// differs compares the bytes of the records behind a revision, and returns the first difference or "".
func (c *dbState) differs(want *dbState, behind int64) string {
	if c.CurrentRevision() != want.CurrentRevision() || behind == 0 && c.CompactRevision != want.CompactRevision {
		return fmt.Sprintf("revisions %d to %d, want %d to %d", c.CompactRevision, c.CurrentRevision(), want.CompactRevision, want.CurrentRevision())
	}
	old := func(r [2]string) bool { return int64(binary.BigEndian.Uint64([]byte(r[0]))) <= behind }
	is, should := slices.DeleteFunc(slices.Clone(c.records), old), slices.DeleteFunc(slices.Clone(want.records), old)
	for i := range min(len(is), len(should)) {
		if is[i] != should[i] {
			return fmt.Sprintf("record %d is %.80q, want %.80q", i, is[i], should[i])
		}
	}
	if len(is) != len(should) {
		return fmt.Sprintf("%d records, want %d", len(is), len(should))
	}
	return ""
}
