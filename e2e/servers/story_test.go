package servers

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// begin checks a store, and rehearses an encrypted backup that is uploaded in parts.
func (s server) begin(t *testing.T, bucket string, settings ...string) *e2etest.Capture {
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Store = s.URL(bucket, "etcd", settings...).String()
	checked := e2etest.MustEtcdha(t, "storage", "check", c.Store)
	for _, feature := range []string{"checksums", "conditional put", "multipart", "create race"} {
		if strings.Contains(checked, "ok    "+feature) == slices.Contains(s.lacks[bucket], feature) {
			t.Errorf("wrong result for %s: the server lacks %q\n%s", feature, s.lacks[bucket], checked)
		}
	}
	c.FillPlain(t, 4500)
	c.Save()
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, c.ReadArgs("restore", "rehearse", "latest", "--members=1")...), "Restored and compared")
	return c
}

func (s server) keys(t *testing.T, bucket, prefix string) []string {
	var keys []string
	for o, err := range open(t, s.URL(bucket, prefix)).List(t.Context(), "") {
		expect.NoError(t, err)
		keys = append(keys, prefix+"/"+o.Key)
	}
	return keys
}

// captureUntilMerged captures changes until a merge has replaced the first segment.
func (s server) captureUntilMerged(c *e2etest.Capture, bucket, prefix string) {
	c.Start("--interval=100ms")
	wait.Until(c.T, "segments were merged", func(context.Context) error {
		c.Put("/counter", time.Now().String())
		keys := strings.Join(s.keys(c.T, bucket, prefix), " ")
		merged := strings.Contains(keys, "/log/000000000001-") && strings.Count(keys, "/log/000000000001") == 1
		return wait.That(merged, "%s", c.Process.LastLines())
	})
	c.Stop()
}

// restoreNow compares a restored etcd with the cluster, and returns what the restore has printed.
func restoreNow(t *testing.T, c *e2etest.Capture) string {
	t.Helper()
	restored, out := e2etest.RestoreAndServe(t, filepath.Join(t.TempDir(), "etcd"), c.ReadArgs("restore", "now")...)
	if !maps.Equal(e2etest.AllKeys(t, restored), e2etest.AllKeys(t, c.Client)) {
		t.Errorf("the restored keys differ from those of the cluster:\n%s", out)
	}
	return out
}

func prune(t *testing.T, c *e2etest.Capture) (left []string) {
	t.Helper()
	e2etest.MustEtcdha(t, "snapshot", "prune", "--keep-last=1", "--apply", "--store", c.Store)
	return e2etest.BackupIDs(t, c.Store)
}

// saveTwice adds two backups, and returns the ids of all.
func saveTwice(t *testing.T, c *e2etest.Capture) []string {
	for range 2 {
		c.Put("/saved", "again")
		c.Save()
	}
	return e2etest.BackupIDs(t, c.Store)
}

func (s server) story(t *testing.T) {
	c := s.begin(t, plain)
	ids := saveTwice(t, c)
	c.Start()
	c.Put("/captured", "after the backups")
	c.Stop()
	expectKeys(t, "the rehearsed and the newest backup", prune(t, c), ids[0], ids[2])
	restoreNow(t, c)
}

// A prune keeps locked backups, and a restore finds them after all objects were deleted.
func (s server) storyWithLocks(t *testing.T) {
	c := s.begin(t, locked, "lock-mode=COMPLIANCE", "lock-for=1d")
	ids := saveTwice(t, c)
	s.captureUntilMerged(c, locked, "etcd")
	expectKeys(t, "locked backups", prune(t, c), ids...)
	if _, stderr, code := e2etest.Etcdha(t, c.ReadArgs("snapshot", "verify", "now")...); code != 0 || strings.Contains(stderr, "deleted") {
		t.Errorf("before any deletion: exit %d\n%s", code, stderr)
	}
	longer := open(t, s.URL(locked, "", "lock-mode=COMPLIANCE", "lock-for=2d"))
	for _, key := range s.keys(t, locked, "etcd/default") {
		expect.NoError(t, longer.ExtendLock(t.Context(), key))
		s.delete(t, locked, key)
	}
	e2etest.ExpectAll(t, restoreNow(t, c), "3 locked backups were deleted", "captured changes were deleted")
}
