package daemon

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// readOnly is a cluster with a webhook, and with a bucket that refuses all uploads while isRefusing is set.
type readOnly struct {
	*e2etest.Cluster
	isRefusing atomic.Bool
	hook       posted

	store, webhook string // URLs
}

func startReadOnly(t *testing.T) *readOnly {
	t.Helper()
	r := &readOnly{Cluster: e2etest.StartCluster(t, "37", 1)}

	server := e2etest.StartS3(t)
	server.MakeBucket(t, "backups")
	proxy := server.NewProxy(t)
	proxy.Imitate(func(request *http.Request) (int, string) {
		if request.Method == http.MethodPut && r.isRefusing.Load() {
			return http.StatusForbidden, "AccessDenied"
		}
		return 0, ""
	}, nil)
	r.store = proxy.URL("backups", "etcd").String()

	webhook := httptest.NewServer(&r.hook)
	t.Cleanup(webhook.Close)
	r.webhook = webhook.URL

	e2etest.MustEtcdha(t, e2etest.With(r.Flags(), "snapshot", "save", "--store", r.store, e2etest.Plain)...)
	r.isRefusing.Store(true)
	return r
}

// config writes a configuration whose daily backup is due in two seconds, and returns its path.
func (r *readOnly) config(t *testing.T, top, cluster string) string {
	t.Helper()
	return r.configDueAt(t, time.Now().UTC().Add(2*time.Second), top, cluster)
}

func (r *readOnly) configDueAt(t *testing.T, due time.Time, top, cluster string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, file, fmt.Sprintf(`{%s webhooks: [{name: a, url: "%s/hunter2"}], stores: {s: {url: %q}},
  clusters: [{%s name: default, endpoints: %s, tls: %s, stores: [s], encryption: {recipients: [none]},
    jobs: {snapshot: {schedule: "%d %d %d * * *"}}}]}`,
		top, r.webhook, r.store, cluster, r.EndpointList(), r.TLSKeys(), due.Second(), due.Minute(), due.Hour()))
	return file
}

// events returns the events about the snapshot job. The daemon also alerts that the certificates of the test expire soon.
func (r *readOnly) events() []string {
	r.hook.mu.Lock()
	defer r.hook.mu.Unlock()
	return slices.DeleteFunc(append([]string{}, r.hook.events...), func(e string) bool { return !strings.Contains(e, "default: snapshot") })
}

// statusSays returns a condition that holds if etcdha status warns with a text, or if it does not and want is false.
func statusSays(t *testing.T, config, text string, want bool) func(context.Context) error {
	return func(context.Context) error {
		stdout, stderr, code := e2etest.Etcdha(t, "status", "--config", config, "-w", "json")
		return wait.That((code == 13 && strings.Contains(stdout, text)) == want, "exit code %d\n%s%s", code, stdout, stderr)
	}
}

// No record can be stored, and status runs in another process.
func TestStatusShowsTheFailedAttemptsOfTheDaemon(t *testing.T) {
	t.Parallel()
	r := startReadOnly(t)
	config := r.config(t, "", "capture: [s],")

	e2etest.StartEtcdha(t, e2etest.With([]string{"daemon", "--config", config}, e2etest.BriefLease...)...)
	for _, text := range []string{"snapshot failed", "AccessDenied"} {
		wait.Until(t, "status says "+text, statusSays(t, config, text, true))
	}

	r.isRefusing.Store(false)
	wait.Until(t, "status no longer names the refusal", statusSays(t, config, "AccessDenied", false))
	expect.Equal(t, "events", r.events(), []string{})
}

func TestARefusedBackupIsToldAfterAMinute_long(t *testing.T) {
	t.Parallel()
	r := startReadOnly(t)
	socket := filepath.Join(e2etest.ShortDir(t), "socket")
	start := func(name, config string) *e2etest.Process {
		return e2etest.StartEtcdha(t, e2etest.With([]string{"daemon", "--config", config, "--instance", name}, e2etest.BriefLease...)...)
	}

	active := start("a", r.config(t, "", ""))
	wait.Until(t, "the third attempt has failed", active.Saying("will be retried", "attempt=3"))
	expect.Equal(t, "events in the first minute", r.events(), []string{})
	wait.Until(t, "the alert has arrived", func(context.Context) error { return r.hook.has("failure: default: snapshot failed: ") })

	passive := start("b", r.config(t, fmt.Sprintf(`server: {listen: "unix://%s"},`, socket), ""))
	wait.Until(t, "the second daemon has started", passive.Saying("the daemon has started"))
	wait.Until(t, "its page shows the failure", func(context.Context) error {
		page := e2etest.GetFromSocket(t, socket, "/")
		return wait.That(strings.Contains(page, "snapshot failed"), "%s", page)
	})
	passive.AskToEnd()
	passive.UntilEnded()

	r.isRefusing.Store(false)
	active.AskToEnd()
	active.UntilEnded()
	start("a", r.config(t, "", ""))
	wait.Until(t, "the recovery has arrived", func(context.Context) error { return r.hook.has("recovery: default: snapshot succeeds") })
	expect.Equal(t, "number of events", len(r.events()), 2)
}

func TestAStoppedSingleRunAlerts(t *testing.T) {
	t.Parallel()
	r := startReadOnly(t)
	config := r.configDueAt(t, time.Now().UTC(), "", "") // as in a CronJob; a run leaves its retries to the next scheduled one
	run := e2etest.StartEtcdha(t, e2etest.With([]string{"daemon", "--config", config, "--once", "snapshot"}, e2etest.BriefLease...)...)
	wait.Until(t, "status shows the first attempt", statusSays(t, config, "snapshot failed", true))

	for range 50 { // timeout(1) sends its signal twice, and the second one must not end the run before its alert
		_ = run.Cmd.Process.Signal(syscall.SIGTERM)
		time.Sleep(200 * time.Microsecond)
	}
	<-run.Ended

	expect.Equal(t, "exit code", run.Cmd.ProcessState.ExitCode(), 130)
	expect.Equal(t, "number of events", len(r.events()), 1)
	e2etest.ExpectAll(t, strings.Join(r.events(), "\n"), "failure: default: snapshot failed: the run was stopped after ", "AccessDenied")
}
