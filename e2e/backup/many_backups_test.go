package backup

import (
	"fmt"
	"net/http"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// requestCounts counts the requests whose number could grow with the store.
type requestCounts struct {
	listings, records, heads atomic.Int32
}

func countRequests(proxy *s3test.Proxy) *requestCounts {
	counts := new(requestCounts)
	proxy.Imitate(func(r *http.Request) (int, string) {
		switch {
		case strings.HasSuffix(r.URL.Query().Get("prefix"), "/snapshots/"):
			counts.listings.Add(1)
		case r.Method == http.MethodHead:
			counts.heads.Add(1)
		case strings.Contains(r.URL.Path, "/snapshots/") && path.Ext(r.URL.Path) == ".json":
			counts.records.Add(1)
		}
		return 0, ""
	}, nil)
	return counts
}

// holdFirstUpload delays the first upload of a db until a second one begins, and returns whether that has happened.
func holdFirstUpload(proxy *s3test.Proxy) (overlapped *atomic.Bool) {
	overlapped = new(atomic.Bool)
	var uploads atomic.Int32
	second := make(chan struct{})

	proxy.Imitate(func(r *http.Request) (int, string) {
		if !isUpload(r) {
			return 0, ""
		}

		switch uploads.Add(1) {
		case 1:
			select {
			case <-second:
				overlapped.Store(true)
			case <-time.After(20 * time.Second):
			}
		case 2:
			close(second)
		}
		return 0, ""
	}, nil)
	return overlapped
}

// watchLockAtUpload returns whether an instance took part in the election when a db was uploaded.
func watchLockAtUpload(t *testing.T, proxy *s3test.Proxy, cluster *e2etest.Cluster) (isLocked *atomic.Bool) {
	isLocked = new(atomic.Bool)
	proxy.Imitate(func(r *http.Request) (int, string) {
		if isUpload(r) {
			keys, err := cluster.Client.Get(t.Context(), "etcdha/daemon/", clientv3.WithPrefix(), clientv3.WithCountOnly())
			isLocked.Store(err == nil && keys.Count > 0)
		}
		return 0, ""
	}, nil)
	return isLocked
}

func isUpload(r *http.Request) bool {
	return r.Method == http.MethodPut && path.Base(r.URL.Path) == "db.zst"
}

// An administrator moves the backups of a directory into a bucket, and a CronJob continues there.
func TestCommandsReadFewRecordsOfABucket(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	const backups = 30

	cluster := e2etest.StartCluster(t, "37", 1)
	dir := t.TempDir()
	var revision int64
	for i := range backups {
		revision = cluster.Put(t, "round", fmt.Sprint(i))
		e2etest.MustEtcdha(t, e2etest.With([]string{"snapshot", "save", "--store", dir}, cluster.Flags()...)...)
	}

	server := e2etest.StartS3(t)
	server.MakeBucket(t, "backups")
	proxy := server.NewProxy(t)
	bucket := proxy.URL("backups", "etcd").String()
	copyAll := []string{"snapshot", "copy", "--all", "--store", dir, "--to", bucket, e2etest.Plain}

	overlapped := holdFirstUpload(proxy)
	copied := e2etest.MustEtcdha(t, copyAll...)
	expect.Equal(t, "backups copied", strings.Count(copied, "copied and read back"), backups)
	expect.Equal(t, "two uploads ran at the same time", overlapped.Load(), true)

	// A run that waited for a lease would give up the lock after a minute, and upload without it.
	isLocked := watchLockAtUpload(t, proxy, cluster)
	config := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, config, fmt.Sprintf(`{stores: {s: {url: %q}}, clusters: [{name: default, endpoints: [%q], tls: %s, stores: [s],
  encryption: {recipients: [none]}, jobs: {snapshot: {schedule: "@hourly"}}}]}`, bucket, cluster.Members[0].ClientURL, cluster.TLSKeys()))
	_, log, code := e2etest.Etcdha(t, "daemon", "--config", config, "--once", "snapshot", "--leader-elect-lease-duration=1h")
	e2etest.ExpectExit(t, code, 0, log)
	expect.Equal(t, "the run held the lock during its upload", isLocked.Load(), true)

	store := []string{"--store", bucket, "--cluster", "default"}
	inBucket := func(args ...string) []string { return e2etest.With(args, store...) }
	for _, c := range []struct {
		args       []string
		says       string
		maxRecords int32
	}{
		{inBucket("snapshot", "list"), fmt.Sprintf("-r%d-", revision), 2},
		{inBucket("restore", "--rev", fmt.Sprint(revision-backups/2), "--data-dir", t.TempDir()), "restored", 10},
		{inBucket("restore", "latest", "--data-dir", t.TempDir()), "restored", backups + 1},
		{inBucket("snapshot", "prune", "--keep-last", "1"), fmt.Sprintf("remove %d", backups), backups + 1},
		{copyAll, "already exists", backups},
	} {
		counts := countRequests(proxy)
		name := strings.Join(c.args[:2], " ")
		e2etest.ExpectAll(t, strings.ToLower(e2etest.MustEtcdha(t, c.args...)), c.says)

		expect.Equal(t, name+": listings of the backups", counts.listings.Load(), 1)
		if got := counts.records.Load(); got > c.maxRecords {
			t.Errorf("%s read %d records, want at most %d", name, got, c.maxRecords)
		}
		if got := counts.heads.Load(); got > 2 {
			t.Errorf("%s sent %d HEAD requests to a bucket without Object Lock, want at most 2", name, got)
		}
	}
}
