package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestSavesFromTheHost_long copies the db file of a member again and again, while the member is written to, compacted and
// defragmented. Each copy has what a stream has, and the stock tools accept it.
func TestSavesFromTheHost_long(t *testing.T) {
	t.Parallel()
	need.Linux(t) // etcdha finds the data directory in /proc
	for _, version := range e2etest.EtcdVersions {
		t.Run("etcd"+version, func(t *testing.T) {
			c := startLargeCluster(t, version)
			c.EnableAuth(t)
			stop := changeInBackground(t, c)
			defer stop()
			dir := t.TempDir()
			for i := range 6 {
				defragmented := make(chan error, 1)
				if i == 3 { // it replaces the db file before, during or after the copy
					go func() {
						_, err := c.Client.Defragment(t.Context(), c.Members[0].ClientURL)
						defragmented <- err
					}()
				} else {
					defragmented <- nil
				}
				copied, streamed := filepath.Join(dir, fmt.Sprint(i, ".db")), filepath.Join(dir, "streamed.db")
				copyFromHost(t, c, copied)
				e2etest.MustRun(t, e2etest.Tool("etcd"+version+"/etcdctl"), e2etest.With(c.Flags(), "snapshot", "save", streamed)...)
				sameHistory(t, copied, streamed)
				e2etest.MustRun(t, e2etest.Tool("etcd37/etcdutl"), "snapshot", "restore", copied, "--data-dir", filepath.Join(dir, fmt.Sprint(i)))
				if err := <-defragmented; err != nil {
					t.Errorf("defragment: %v", err)
				}
			}
			if requests := snapshotRequests(t, c); requests["OK"] != 6 || requests["Unknown"] < 6 { // what the alerts of etcd count
				t.Errorf("the member counts the snapshots as %v", requests)
			}
		})
	}
}

// TestAClonedMemberIsNotCopied saves a member beside a clone of it, as after a machine was cloned: both have the same ids, and
// most of their pages are the same.
func TestAClonedMemberIsNotCopied(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	need.Linux(t) // etcdha finds the data directory in /proc
	dir := t.TempDir()
	start := func(name string) (url string, etcd *exec.Cmd) {
		url = "http://" + e2etest.FreeAddress(t)
		etcd = e2etest.StartEtcd(t, dir, []string{"--data-dir=" + name, "--listen-client-urls=" + url,
			"--advertise-client-urls=" + url, "--listen-peer-urls=http://" + e2etest.FreeAddress(t)})
		e2etest.UntilHealthy(t, url)
		return url, etcd
	}
	put := func(url, key, value string) {
		e2etest.MustRun(t, e2etest.Tool("etcd37/etcdctl"), "put", key, value, "--endpoints="+url)
	}
	url, etcd := start("production")
	for i := range 200 {
		put(url, fmt.Sprint("large-", i), strings.Repeat("etcd", 100<<10/4)) // as long as an argument can be
	}
	_ = etcd.Process.Kill()
	_ = etcd.Wait()
	e2etest.MustRun(t, "cp", "-a", filepath.Join(dir, "production"), filepath.Join(dir, "clone"))
	url, _ = start("production")
	clone, _ := start("clone")
	put(url, "production", "")
	for i := range 5 { // so that it is ahead
		put(clone, fmt.Sprint("clone-", i), "")
	}

	file := filepath.Join(dir, "snapshot.db")
	_, stderr, code := e2etest.Etcdha(t, "snapshot", "save", file, "--endpoints", url,
		"--from", "host", "--data-dir", filepath.Join(dir, "clone"))
	if code == 0 || !strings.Contains(stderr, "another member is writing") {
		t.Errorf("exit %d\n%s", code, stderr)
	}
	e2etest.MustEtcdha(t, "snapshot", "save", file, "--endpoints", url, "--from", "host")
	if keys := e2etest.KeysIn(t, file); !keys["production"] || keys["clone-0"] {
		t.Errorf("the snapshot has the keys %v", keys)
	}
}

// startLargeCluster starts a member with a db that is large enough to be copied.
func startLargeCluster(t *testing.T, version string) *e2etest.Cluster {
	t.Helper()
	c := e2etest.StartCluster(t, version, 1)
	c.Fill(t)
	for i := range 24 {
		if _, err := c.Client.Put(t.Context(), fmt.Sprintf("/registry/configmaps/ns/huge-%d", i), strings.Repeat("k8s", 1<<20/3)); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// copyFromHost saves from the db file, and compares its HashKV with the member's. Only a machine that is too slow for that is
// a reason to try again.
func copyFromHost(t *testing.T, c *e2etest.Cluster, file string) {
	t.Helper()
	wait.Until(t, "the db file is copied", func(context.Context) error {
		stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file, "--from", "host", "--live-hash", "on")...)
		seen := fmt.Errorf("exit %d\n%s%s", code, stdout, stderr)
		switch {
		case code == 0 && strings.Contains(stderr, "copying the db file from this host") && strings.Contains(stdout, "ok    live"):
			return nil
		case strings.Contains(stderr, "stream has stalled"), strings.Contains(stderr, "the copy took more than"),
			strings.Contains(stdout, "has already been compacted"):
			return seen
		}
		return wait.Final(seen)
	})
}

// changeInBackground writes, deletes and compacts until the returned function is called.
func changeInBackground(t *testing.T, c *e2etest.Cluster) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})

	go func() {
		defer close(ended)
		for i := 0; ctx.Err() == nil; i++ {
			value := strings.Repeat(fmt.Sprint(i), 1+i%500)
			put, err := c.Client.Put(ctx, fmt.Sprintf("/registry/pods/ns-1/pod-%d", i%300), value)
			if err == nil && i%7 == 0 {
				_, _ = c.Client.Delete(ctx, fmt.Sprintf("/registry/pods/ns-1/pod-%d", i%290)) // as many as succeed
			}
			if err == nil && i%1000 == 999 {
				_, _ = c.Client.Compact(ctx, put.Header.Revision-5000) // older than a copy, as a rule
			}
		}
	}()

	return func() {
		cancel()
		<-ended
	}
}

// sameHistory compares a snapshot with a later one. Records that both of them can have are the same, as are the buckets
// that nobody changes meanwhile.
func sameHistory(t *testing.T, earlier, later string) {
	t.Helper()
	a, b := contentOf(t, earlier), contentOf(t, later)
	expect.Equal(t, "buckets of the later snapshot", len(b), len(a))
	for _, name := range []string{"key", "auth", "authUsers", "members"} {
		if len(a[name]) == 0 {
			t.Errorf("bucket %s of the earlier snapshot is empty", name)
		}
	}

	last := ""
	for key := range a["key"] {
		last = max(last, key)
	}
	compacted := string(max(b.finishedCompaction(), a.finishedCompaction()))
	for name := range b {
		if name == "meta" { // has the raft index
			continue
		}
		for key, value := range b[name] {
			if name == "key" && (key <= compacted || key > last) {
				continue
			}
			if a[name][key] != value {
				t.Errorf("bucket %s: %x differs", name, key)
			}
		}
		for key := range a[name] {
			if name == "key" && key <= compacted {
				continue
			}
			if _, ok := b[name][key]; !ok {
				t.Errorf("bucket %s: %x is not in the later snapshot", name, key)
			}
		}
	}
}

// content has the entries of each bucket.
type content map[string]map[string]string

// finishedCompaction returns the key of the last record that a compaction can have removed.
func (c content) finishedCompaction() string {
	revision := []byte(c["meta"]["scheduledCompactRev"])
	if len(revision) < 8 {
		return ""
	}
	return string(binary.BigEndian.AppendUint64(nil, binary.BigEndian.Uint64(revision)+1))
}

func contentOf(t *testing.T, file string) content {
	t.Helper()
	db, err := bolt.Open(file, 0o600, &bolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	all := make(content)
	err = db.View(func(tx *bolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bolt.Bucket) error {
			entries := make(map[string]string)
			all[string(name)] = entries
			return b.ForEach(func(k, v []byte) error {
				entries[string(bytes.Clone(k))] = string(v)
				return nil
			})
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
