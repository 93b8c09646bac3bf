package guides

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

func TestFirstSteps(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	s, temporary := newShell(t, "docs/first-steps.md"), t.TempDir()
	// The variables of the demo have to override those of a real cluster.
	s.prepare("export ETCDCTL_ENDPOINTS=unix://missing ETCDHA_STORE=missing TMPDIR=" + temporary)
	s.toShown = []string{temporary, "/tmp"}
	demo := s.starts("etcdha demo --keep")
	s.prepare("export ETCDHA_ENDPOINTS=unix://missing ETCDHA_CACERT=missing ETCDHA_CLUSTER=production ETCDHA_SIGN_KEY=missing")
	s.prepare(strings.Join(regexp.MustCompile(`(?m)^ +(unset|export) .*$`).FindAllString(demo.Log(), -1), "\n"))

	s.types("etcdha status")
	deleted := regexp.MustCompile(`(\d+) +deleted`).FindStringSubmatch(s.types("etcdha snapshot log"))
	if deleted == nil {
		t.Fatal("the log has no deletion")
	}
	s.replace("--before 304", "--before "+deleted[1])
	s.types("etcdha member add m6")
	untilManifestHas(s, 5)
	s.types("etcdha member remove m5")
	untilManifestHas(s, 3)

	page := strings.TrimSpace(s.types("echo"))
	daemon := s.starts("etcdha daemon")
	wait.Until(t, "a scheduled backup", daemon.Saying("a job was done", "job=snapshot"))
	untilPageShows(t, page, regexp.MustCompile(`\d{8}T\d{6}Z-r\d+-\w{4}`).FindAllString(s.prepare("etcdha snapshot list"), -1))
	if log := daemon.Log(); strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
		t.Errorf("the daemon complains:\n%s", log)
	}
	postEvent(t, regexp.MustCompile(`http://[\d.:]+`).FindString(s.prepare(`cat "$ETCDHA_CONFIG"`)), "demo: snapshot failed")
	wait.Until(t, "the demo prints an event", demo.Saying("  hook  demo: snapshot failed"))

	daemon.AskToEnd()
	daemon.UntilEnded()
	expect.NoError(t, demo.Cmd.Process.Signal(os.Interrupt))
	demo.UntilEnded()
	if left := s.prepare(`ls -A "$TMPDIR"`); left != "" {
		t.Errorf("the demo has left %s", left)
	}
}

// postEvent sends an event to a webhook, as a daemon does.
func postEvent(t *testing.T, url, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(`{"text": "`+text+`"}`))
	expect.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	expect.NoError(t, err)
	expect.NoError(t, response.Body.Close())
}

// untilManifestHas waits until the manifest of the demo has this number of etcd servers.
func untilManifestHas(s *shell, servers int) {
	s.t.Helper()
	wait.Until(s.t, "the manifest follows the members", func(context.Context) error {
		manifest := s.prepare(`cat "$DEMO/kube-apiserver.yaml"`)
		return wait.That(strings.Count(manifest, "https://") == servers, "%s", manifest)
	})
}

// untilPageShows waits until the page of a daemon names all of these backups.
func untilPageShows(t *testing.T, url string, backups []string) {
	t.Helper()
	if len(backups) < 2 {
		t.Fatalf("the store has %q, want a manual and a scheduled backup", backups)
	}

	browser := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // the certificate is self-signed
	defer browser.CloseIdleConnections()
	for _, id := range backups {
		wait.Until(t, "the page shows "+id, func(ctx context.Context) error {
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
			expect.NoError(t, err)
			response, err := browser.RoundTrip(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			html, err := io.ReadAll(response.Body)
			return wait.That(strings.Contains(string(html), id), "%s, %v", response.Status, err)
		})
	}
}
