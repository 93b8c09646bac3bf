package daemon

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// posted has the events that a webhook received.
type posted struct {
	mu     sync.Mutex
	events []string // kind and text
}

func (p *posted) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var e struct{ Kind, Text string }
	if err := json.NewDecoder(r.Body).Decode(&e); err != nil || r.URL.Path != "/hunter2" {
		e.Text = fmt.Sprintf("%s %v", r.URL, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events = append(p.events, e.Kind+": "+e.Text)
}

// has returns nil if an event begins with a text.
func (p *posted) has(begin string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.events {
		if strings.HasPrefix(e, begin) {
			return nil
		}
	}
	return fmt.Errorf("no event begins with %q: %q", begin, p.events)
}

// seen is a daemon with a server, and a webhook.
type seen struct {
	*e2etest.Process
	file, address, token string
}

// get sends a request with a token, or without one if it is "".
func (s *seen) get(t *testing.T, path, token string) (code int, body string) {
	t.Helper()
	// The server's certificate is self-signed.
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+s.address+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}

	answer, err := client.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

// holdIdle keeps connections on which the health was asked for, as anybody can.
func (s *seen) holdIdle(t *testing.T, n int) {
	t.Helper()
	for range n {
		c, err := tls.Dial("tcp", s.address, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		_, err = io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		if err == nil {
			_, err = c.Read(make([]byte, 1))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// rename replaces the configuration as editors and Kubernetes do, without a signal.
func (s *seen) rename(t *testing.T, config string) {
	t.Helper()
	e2etest.WriteFile(t, s.file+".new", config)
	if err := os.Rename(s.file+".new", s.file); err != nil {
		t.Fatal(err)
	}
}

const seenYAML = `
server: {listen: %q, tokenFile: token}
webhooks: [{name: on-call, url: %q}]
stores: {local: {url: backups}}
clusters:
- name: production
  endpoints: %s
  tls: %s
  stores: [local]
  keep: {last: 5}
  jobs:
    snapshot: {schedule: "%s"}
    prune: {schedule: "@yearly"}
`

// The interfaces of a daemon: readiness for everybody, page and metrics with the token, events for failures
// and recoveries, also of --once, and a new configuration without a signal.
func TestDaemonInterfaces(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	hook := &posted{}
	webhook := httptest.NewServer(hook)
	defer webhook.Close()
	dir := t.TempDir()
	store := filepath.Join(dir, "backups")
	if err := os.Mkdir(store, 0o700); err != nil {
		t.Fatal(err)
	}
	s := &seen{file: filepath.Join(dir, "etcdha.yaml"), address: e2etest.FreeAddress(t), token: "correct-horse-battery-staple"}
	config := func(schedule string) string {
		return fmt.Sprintf(seenYAML, s.address, webhook.URL+"/hunter2", c.EndpointList(), c.TLSKeys(), schedule)
	}
	e2etest.WriteFile(t, filepath.Join(dir, "token"), s.token+"\n")
	e2etest.WriteFile(t, s.file, config("@every 2s"))
	s.Process = e2etest.StartEtcdha(t, e2etest.With([]string{"daemon", "--config=" + s.file, "--instance=cp-1"}, e2etest.BriefLease...)...)

	wait.Until(t, "the daemon is ready", func(context.Context) error {
		code, body := s.get(t, "/readyz", "")
		return wait.That(code == http.StatusOK, "%d %s", code, body)
	})
	s.holdIdle(t, 200)
	if code, body := s.get(t, "/healthz", ""); code != http.StatusOK {
		t.Errorf("beside idle connections: %d %s", code, body)
	}
	t.Run("open files", func(t *testing.T) {
		need.Linux(t)
		if files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.Cmd.Process.Pid)); err != nil || len(files) >= 200 {
			t.Errorf("the daemon has %d files open, %v", len(files), err)
		}
	})
	for _, path := range []string{"/", "/metrics"} {
		if code, body := s.get(t, path, ""); code != http.StatusUnauthorized {
			t.Errorf("%s without the token: %d %s", path, code, body)
		}
	}
	wait.Until(t, "there is a backup", func(context.Context) error {
		const sample = `etcdha_store_backups{cluster="production",kind="ordinary",store="local"} `
		_, body := s.get(t, "/metrics", s.token)
		if err := e2etest.HasMetric(body, sample); err != nil {
			return err
		}
		return wait.That(!strings.Contains(body, sample+"0"), "the metrics have %s0", sample)
	})

	// The webhook gets the failure and the recovery.
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the webhook gets the failure", func(context.Context) error {
		return hook.has("failure: production: snapshot failed: ")
	})
	if err := os.Rename(store+".away", store); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the webhook gets the recovery", func(context.Context) error {
		return hook.has("recovery: production: snapshot succeeds again")
	})

	// An invalid file is reported and not used. A valid one is used.
	s.rename(t, strings.Replace(config("@every 2s"), "schedule", "shedule", 1))
	wait.Until(t, "the invalid file is reported", func(context.Context) error {
		_, body := s.get(t, "/metrics", s.token)
		return e2etest.HasMetric(body, "etcdha_config_last_load_successful 0")
	})
	if _, body := s.get(t, "/", s.token); !strings.Contains(body, "did you mean schedule?") {
		t.Errorf("the page does not show the error: %s", body)
	}
	s.rename(t, strings.Replace(config("@every 2s"), "ca.crt", "none.crt", 1))
	wait.Until(t, "a missing certificate is reported", func(context.Context) error {
		_, body := s.get(t, "/", s.token)
		return wait.That(strings.Contains(body, "none.crt: no such file or directory"), "the page is\n%s", body)
	})
	s.rename(t, config("@monthly"))
	wait.Until(t, "the valid file is in use", func(context.Context) error {
		_, body := s.get(t, "/", s.token)
		return wait.That(strings.Contains(body, "@monthly"), "the page is\n%s", body)
	})
	wait.Until(t, "the daemon has taken its lock again", func(context.Context) error {
		_, body := s.get(t, "/metrics", s.token)
		return e2etest.HasMetric(body, `etcdha_cluster_active{cluster="production"} 1`)
	})

	// While the daemon runs, --once takes a backup at once, and refuses prune.
	backups := func() int {
		found, err := filepath.Glob(filepath.Join(store, "production", "*", "snapshots", "*", "manifest.json"))
		if err != nil {
			t.Fatal(err)
		}
		return len(found)
	}
	before, began := backups(), time.Now()
	e2etest.MustEtcdha(t, "daemon", "--once=snapshot", "--config="+s.file)
	if got := backups(); got != before+1 {
		t.Errorf("%d backups after %[3]s, %[2]d before", got, before, time.Since(began))
	}
	out, err := exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), "daemon", "--once=prune", "--config="+s.file).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "cp-1 is active: the active daemon runs this job itself") {
		t.Errorf("prune while the daemon runs: %v\n%s", err, out)
	}

	// No output contains secrets.
	_, page := s.get(t, "/", s.token)
	_, metrics := s.get(t, "/metrics", s.token)
	for name, text := range map[string]string{"page": page, "metrics": metrics, "log": s.Log(), "output": string(out)} {
		if strings.Contains(text, s.token) || strings.Contains(text, "hunter2") {
			t.Errorf("the %s contains a secret:\n%s", name, text)
		}
	}
	s.AskToEnd()
	s.UntilEnded()

	// A failed run of --once sends an event, too.
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	out, err = exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), "daemon",
		"--once=prune", "--leader-elect=false", "--config="+s.file).CombinedOutput()
	if err == nil {
		t.Errorf("a prune without a store: %s", out)
	}
	if err := hook.has("failure: production: prune was not run: "); err != nil {
		t.Errorf("%v; output: %s", err, out)
	}
}
