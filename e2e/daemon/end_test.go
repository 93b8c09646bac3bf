package daemon

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// ending is a cluster with an active daemon, which is stopped while a slow store takes its backup, and a
// standby.
type ending struct {
	*e2etest.Cluster
	server *s3test.Server
	proxy  *s3test.Proxy
	bucket string
	active *e2etest.Process
	next   *e2etest.Process
}

// endingYAML has slots that are far apart, so that the next instance runs the interrupted slot.
const endingYAML = `
stores:
  s3: {url: %q, accessKey: %q, secretKey: %q}
clusters:
- name: production
  endpoints: %s
  tls: %s
  stores: [s3]
  encryption: {recipients: [none]}
  jobs:
    snapshot: {schedule: "@daily"}
`

func newEnding(t *testing.T, bucket string) *ending {
	t.Helper()
	e := &ending{Cluster: e2etest.StartCluster(t, "37", 1), server: e2etest.StartS3(t), bucket: bucket}
	e.FillPlain(t, 500)
	e.server.MakeBucket(t, bucket)
	e.proxy = e.server.NewProxy(t)
	return e
}

// config returns the configuration, with the store behind the slow proxy or not.
func (e *ending) config(slowly bool) string {
	url := e.server.URL(e.bucket, "x")
	if slowly {
		url = e.proxy.URL(e.bucket, "x")
	}
	return fmt.Sprintf(endingYAML, url, e.server.AccessKey, e.server.SecretKey, e.EndpointList(), e.TLSKeys())
}

// endsWithin is the longest time that a daemon takes to end after its grace period. deploy/systemd/etcdha.service has
// its parts.
const endsWithin = time.Minute

// askedDuring starts both daemons, and sends SIGTERM to the active one when a fault begins during its first
// backup.
func (e *ending) askedDuring(t *testing.T, kind s3test.Kind, grace string) {
	t.Helper()
	began := make(chan struct{})
	var once sync.Once
	e.proxy.Plan(s3test.Fault{Kind: kind, Times: -1, Then: func() { once.Do(func() { close(began) }) },
		Match: func(r *http.Request) bool {
			return r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/db.zst")
		}})

	ownGrace, err := time.ParseDuration(grace)
	if err != nil {
		t.Fatal(err)
	}

	e.active = e2etest.StartDaemon(t, "first", e.config(true), "--grace="+grace)
	select {
	case <-began:
	case <-time.After(2 * time.Minute):
		t.Fatal("the daemon does not start with a backup")
	}
	e.next = e2etest.StartDaemon(t, "second", e.config(false))

	asked := time.Now()
	e.active.AskToEnd()
	e.active.UntilEnded()
	if took := time.Since(asked); took > ownGrace+endsWithin {
		t.Errorf("the daemon ended after %s", took)
	}
	if holder := e.holder(t); strings.Contains(holder, "first") {
		t.Errorf("the daemon has ended without releasing the lock: %s", holder)
	}
}

// holder returns the holder of the lock, or "".
func (e *ending) holder(t *testing.T) string {
	t.Helper()
	found, err := e.Client.Get(t.Context(), "etcdha/daemon/production/active")
	if err != nil {
		t.Fatal(err)
	}
	if len(found.Kvs) == 0 {
		return ""
	}
	return string(found.Kvs[0].Value)
}

// objects returns the keys in the bucket.
func (e *ending) objects(t *testing.T) (keys []string) {
	t.Helper()
	for _, o := range e.server.Objects(t, e.bucket) {
		keys = append(keys, *o.Key)
	}
	return keys
}

// goesOn checks that the other instance becomes active, and that there is one backup and one record in the
// end.
func (e *ending) goesOn(t *testing.T, by string) {
	t.Helper()
	wait.Until(t, "the second daemon is active", e.next.Saying("this instance is active", "unlocked=false"))
	var keys []string
	wait.Until(t, "there is a record", func(context.Context) error {
		keys = e.objects(t)
		return wait.That(strings.Contains(strings.Join(keys, "\n"), "/jobs/snapshot/"), "the store has %q", keys)
	})

	var backups, records, others []string
	for _, key := range keys {
		switch path.Base(key) {
		case "manifest.json":
			backups = append(backups, path.Dir(key))
		case "db.zst", "runbook.md":
		default:
			records = append(records, key)
		}
	}
	for _, key := range keys {
		if !slices.Contains(records, key) && !slices.Contains(backups, path.Dir(key)) {
			others = append(others, key)
		}
	}

	if len(backups) != 1 || len(records) != 1 {
		t.Errorf("want one backup and one record, got:\n%s", strings.Join(keys, "\n"))
	}
	expect.Equal(t, "other objects in the store", others, nil)
	if did := e.active.Says("a job was done", "job=snapshot"); did != (by == "first") {
		t.Errorf("the first daemon has taken the backup: %t", did)
	}

	e.next.AskToEnd()
	e.next.UntilEnded()
	if uploads := e.server.Uploads(t, e.bucket); len(uploads) > 0 {
		t.Errorf("left behind: %v", uploads)
	}
}

// If the store does not accept the backup within the grace period, the run is interrupted and leaves nothing,
// and the next instance takes the backup.
func TestDaemonEndsDuringBackup_long(t *testing.T) {
	t.Parallel()
	e := newEnding(t, "broken-off")
	e.askedDuring(t, s3test.Stall, "5s")
	if !e.active.Says("interrupting the jobs that are still running", "grace=5s") || !e.active.Says("a run was interrupted",
		"job=snapshot") {
		t.Error("the log does not say that the run was interrupted")
	}
	e.goesOn(t, "second")
}

// If the store accepts the backup within the grace period, the run completes and is recorded.
func TestDaemonEndsAfterBackup_long(t *testing.T) {
	t.Parallel()
	e := newEnding(t, "finished")
	e.askedDuring(t, s3test.LateRequest, "60s")
	if !e.active.Says("a job was done", "job=snapshot") {
		t.Error("the run did not complete")
	}
	e.goesOn(t, "first")
}
