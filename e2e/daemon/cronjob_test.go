package daemon

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/membership/host"
)

// runJob runs a job as the pod of a CronJob does, and returns the log and the exit code.
func runJob(t *testing.T, job, config string) (log string, code int) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, file, config)

	stdout, stderr, code := e2etest.Etcdha(t, e2etest.With([]string{"daemon", "--config", file, "--once", job}, e2etest.BriefLease...)...)
	return stdout + stderr, code
}

// The configuration names only the member on the pod's node, and that member is down.
func TestCronJobOutlivesItsMember(t *testing.T) {
	t.Parallel()
	cluster := e2etest.StartCluster(t, "37", 3)
	own, store := cluster.Members[0], t.TempDir()
	cluster.Put(t, "written", "before the member stops")
	config := func(tls string) string {
		return fmt.Sprintf(`{stores: {s: {url: %q}}, clusters: [{name: default, endpoints: [%[2]q], local: %[2]q, dataDir: %q, tls: %s,
  stores: [s], keep: {last: 1}, jobs: {snapshot: {schedule: "@yearly", deadline: 1m}, prune: {schedule: "@yearly", deadline: 1m}}}]}`,
			store, own.ClientURL, own.DataDir, tls)
	}
	passes := func(job string) {
		t.Helper()
		if log, code := runJob(t, job, config(cluster.TLSKeys())); code != 0 || !strings.Contains(log, "using the other members") {
			t.Fatalf("%s: exit code %d\n%s", job, code, log)
		}
	}
	wait.Until(t, "the member has committed the addresses of all members to its db", func(ctx context.Context) error {
		stored := host.MembersIn(ctx, slog.New(slog.DiscardHandler), own.DataDir, own.ClientURL)
		isMissing := func(m *throwaway.Server) bool { return !slices.Contains(stored.URLs, m.ClientURL) }
		return wait.That(!slices.ContainsFunc(cluster.Members, isMissing), "it has %q", stored.URLs)
	})
	cluster.KillMember(own)

	// The store is empty, so the data directory names the members.
	passes("snapshot")
	first := e2etest.BackupIDs(t, store)
	e2etest.OnlyFile(t, store, "runbook.md")

	// Without that directory, the backup names them.
	if err := os.RemoveAll(own.DataDir); err != nil {
		t.Fatal(err)
	}
	passes("snapshot")
	passes("prune")
	left := e2etest.BackupIDs(t, store)
	if len(first) != 1 || len(left) != 1 {
		t.Fatalf("the store had %q, and now has %q; want one backup each time", first, left)
	}
	if left[0] == first[0] {
		t.Fatalf("the store still has %s, want a newer backup", first[0])
	}

	restored, _ := e2etest.RestoreAndServe(t, filepath.Join(t.TempDir(), "data"), "restore", "latest", "--store", store)
	if got := e2etest.AllKeys(t, restored)["written"]; got != "before the member stops" {
		t.Errorf("the restored value is %q", got)
	}
}

// The member on the pod's node is being added, and has no vote yet.
func TestCronJobBesideALearner(t *testing.T) {
	t.Parallel()
	cluster, store := e2etest.StartCluster(t, "37", 1), t.TempDir()
	voter := cluster.Members[0]
	e2etest.MustEtcdha(t, e2etest.With(cluster.Flags(), "snapshot", "save", "--store", store)...)
	tls := cluster.TLSKeys()

	learner, err := cluster.NewMember("learner")
	expect.NoError(t, err)
	_, err = cluster.Client.MemberAddAsLearner(t.Context(), []string{learner.PeerURL})
	expect.NoError(t, err)
	expect.NoError(t, cluster.Join(learner, voter.Name+"="+voter.PeerURL+",learner="+learner.PeerURL))
	wait.Until(t, "the learner has committed the voter's address to its db", func(ctx context.Context) error {
		stored := host.MembersIn(ctx, slog.New(slog.DiscardHandler), learner.DataDir, learner.ClientURL)
		return wait.That(slices.Contains(stored.URLs, voter.ClientURL), "it has %q", stored.URLs)
	})

	log, code := runJob(t, "snapshot", fmt.Sprintf(`{stores: {s: {url: %q}}, clusters: [{name: default, endpoints: [%[2]q], local: %[2]q,
  dataDir: %q, tls: %s, stores: [s], jobs: {snapshot: {schedule: "@every 1s", deadline: 1m}}}]}`,
		store, learner.ClientURL, learner.DataDir, tls))
	if ids := e2etest.BackupIDs(t, store); code != 0 || len(ids) != 2 {
		t.Errorf("exit code %d, backups %q\n%s", code, ids, log)
	}
}

// A failure counts as reported once the webhook has accepted it.
func TestCronJobAlertsUntilTheWebhookAccepts(t *testing.T) {
	t.Parallel()
	var isBusy atomic.Bool
	hook := &posted{}
	webhook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isBusy.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		hook.ServeHTTP(w, r)
	}))
	defer webhook.Close()

	// The job fails because etcd is down.
	config := fmt.Sprintf(`{webhooks: [{name: a, url: "%s/hunter2"}], stores: {s: {url: %q}},
  clusters: [{name: prod, endpoints: ["https://127.0.0.1:9"], stores: [s], jobs: {snapshot: {schedule: "@yearly", deadline: 2s}}}]}`,
		webhook.URL, t.TempDir())
	for _, busy := range []bool{true, false} {
		isBusy.Store(busy)
		if log, code := runJob(t, "snapshot", config); code == 0 {
			t.Fatalf("the job passes:\n%s", log)
		}
	}

	if err := hook.has("failure: prod: snapshot still fails"); err != nil {
		t.Error(err)
	}
}

// The configuration cannot be read without the key, but the webhook needs none.
func TestCronJobAlertsWithoutItsKeyFile(t *testing.T) {
	t.Parallel()
	hook := &posted{}
	webhook := httptest.NewServer(hook)
	defer webhook.Close()

	config := fmt.Sprintf(`{webhooks: [{name: a, url: "%s/hunter2"}, {name: b, urlFile: missing-url}],
  stores: {s: {url: "s3://backups/etcd?endpoint=http://127.0.0.1:9", accessKey: tester, secretKeyFile: missing-key}},
  clusters: [{name: prod, endpoints: ["https://127.0.0.1:9"], stores: [s], jobs: {snapshot: {schedule: "@hourly"}}}]}`, webhook.URL)
	log, code := runJob(t, "snapshot", config)
	if code != 2 || strings.Contains(log, "webhook=b") {
		t.Errorf("exit code %d\n%s", code, log)
	}

	if err := hook.has("failure: prod: snapshot was not run: "); err != nil {
		t.Fatal(err)
	}
	e2etest.ExpectAll(t, strings.Join(hook.events, "\n"), "missing-key")
}

// Waiting does not renew a certificate, so neither job waits for the lock in etcd.
func TestCronJobEndsAtAnExpiredCertificate(t *testing.T) {
	t.Parallel()
	cluster := e2etest.StartCluster(t, "37", 1)
	cert, key := pkitest.New(t).Issue(t, "client", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })

	config := fmt.Sprintf(`{stores: {s: {url: %q}}, clusters: [{name: prod, endpoints: %s, tls: {caFile: %q, certFile: %q, keyFile: %q},
  stores: [s], keep: {last: 1}, jobs: {snapshot: {schedule: "@yearly", deadline: 25s}, prune: {schedule: "@yearly", deadline: 25s}}}]}`,
		t.TempDir(), cluster.EndpointList(), cluster.Config().CACert, cert, key)
	for _, job := range []string{"snapshot", "prune"} {
		log, code := runJob(t, job, config)
		if code != 1 || strings.Contains(log, "did not get the lock") {
			t.Errorf("%s: exit code %d\n%s", job, code, log)
		}
		e2etest.ExpectAll(t, log, cert+" expired on")
	}
}

// The job tries again, because a refusal may pass. Its first attempt already logs the hint.
func TestCronJobExplainsAMistypedBucketAtOnce(t *testing.T) {
	t.Parallel()
	cluster, s3 := e2etest.StartCluster(t, "37", 1), e2etest.StartS3(t)

	config := fmt.Sprintf(`{stores: {s: {url: %q}},
  clusters: [{name: prod, endpoints: %s, tls: %s, stores: [s], jobs: {snapshot: {schedule: "@yearly", deadline: 25s}}}]}`,
		s3.URL("mistyped", "etcd").String(), cluster.EndpointList(), cluster.TLSKeys())
	log, code := runJob(t, "snapshot", config)

	if code != 12 {
		t.Errorf("exit code %d, want 12\n%s", code, log)
	}
	e2etest.ExpectAll(t, regexp.MustCompile(`will be retried.* attempt=1 .*`).FindString(log), "etcdha does not create buckets")
}
