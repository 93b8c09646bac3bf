package jobs

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// fakeAPIServer starts an API server without nodes, and returns a kubeconfig for it.
func fakeAPIServer(t *testing.T) string {
	var server *httptest.Server
	server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		endpoint, _ := json.Marshal("controlPlaneEndpoint: " + server.Listener.Addr().String())
		answer, ok := map[string]string{
			"/api/v1/nodes": "{}",
			"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes": "{}",
			"/api/v1/namespaces/kube-system/configmaps/kubeadm-config":               `{"data":{"ClusterConfiguration":` + string(endpoint) + `}}`,
		}[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, answer) // the client reports a lost connection
	}))
	t.Cleanup(server.Close)

	config := clientcmdapi.NewConfig()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	config.Clusters["c"] = &clientcmdapi.Cluster{Server: server.URL, CertificateAuthorityData: ca}
	config.Contexts["c"] = &clientcmdapi.Context{Cluster: "c"}
	config.CurrentContext = "c"

	file := filepath.Join(t.TempDir(), "config")
	if err := clientcmd.WriteToFile(*config, file); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestStoredAuditKeepsItsCommands(t *testing.T) {
	note := advice.Hintf("run %s there", advice.Command("etcdha apiserver show"))
	remedy := advice.Hintf("on that host: %s", advice.Command("etcdha member guard"))
	report := &audit.Report{Results: []audit.Result{{Note: note, Findings: []audit.Finding{{Remedy: remedy}}}}}
	encoded, err := json.Marshal(auditOf(report))
	expect.NoError(t, err)

	var read status.Audit
	expect.NoError(t, json.Unmarshal(encoded, &read))

	if got := read.Results[0].Advice(); !reflect.DeepEqual(got, note) {
		t.Errorf("the note is %#v, want %#v", got, note)
	}
	if got := read.Results[0].Findings[0].Advice(); !reflect.DeepEqual(got, remedy) {
		t.Errorf("the remedy is %#v, want %#v", got, remedy)
	}
}

// The audit fails while a check does, and says the first failure and what to do about it. Findings that are accepted with a
// reason fail nothing.
func TestAudit(t *testing.T) {
	t.Parallel()
	expected := map[string]string{
		"nodes-count": "not-checked", "etcd-quorum": "fail", "etcd-alarms": "ok", "upgrade-downgrade": "ok",
		"backup-recent": "ok", "backup-verified": "ok", "backup-rehearsed": "fail", "backup-elsewhere": "fail", "backup-writer": "warn",
	}
	mounts, _ := procfs.GetMounts() // only Linux has the list
	hasTempDir := func(m *procfs.MountInfo) bool { return strings.HasPrefix(os.TempDir()+"/", m.MountPoint+"/") }
	if slices.ContainsFunc(mounts, hasTempDir) { // the store is not on the root file system
		expected["backup-elsewhere"] = "warn"
	}
	w := newWorld(t, 1, "local")
	w.config.Audit.Kubeconfig = fakeAPIServer(t)
	w.config.Audit.Skip = make(map[string]string)
	for _, check := range audit.Checks() {
		if expected[check.ID] == "" {
			w.config.Audit.Skip[check.ID] = "the result depends on other processes of this host"
		}
	}
	w.save(1)
	w.mustDo(jobname.Verify, w.slot())

	var seen *status.Audit
	run := func() (string, error) {
		return w.worker().Do(t.Context(), cronjobs.Run{Job: jobname.Audit, Slot: w.slot(), Audited: func(a *status.Audit) { seen = a }})
	}
	_, err := run()
	if !errors.Is(err, fail.ErrFindings) {
		t.Fatalf("got the error %v, want %v", err, fail.ErrFindings)
	}
	if want := "etcd has only one voter. If it fails, the cluster stops (and "; !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got the error %q, want the prefix %q", err, want)
	}
	expect.Contains(t, fail.Hint(err), "to add a voter, first")
	verdicts := make(map[string]string)
	for _, r := range seen.Results {
		verdicts[r.ID] = r.Verdict
		if r.Verdict == "fail" {
			w.config.Audit.Skip[r.ID] = "a test"
		}
	}
	for id, want := range expected {
		if verdicts[id] != want {
			t.Errorf("%s: %s, expected %s", id, verdicts[id], want)
		}
	}
	if !strings.Contains(w.log.String(), "check=backup-rehearsed verdict=fail") {
		t.Errorf("the log has no findings:\n%s", &w.log)
	}

	if w.worker().MayPass(t.Context(), status.Record{Audit: seen}) {
		t.Error("nothing was fixed, and the audit may pass")
	}
	for _, verdict := range []string{"fail", "warn"} {
		disarmed := &status.Audit{Results: []status.AuditResult{{ID: "etcd-alarms", Verdict: verdict}}}
		if !w.worker().MayPass(t.Context(), status.Record{Audit: disarmed}) {
			t.Error("the alarm is gone, and the audit is not worth another run")
		}
	}

	summary, err := run()
	expect.ErrorIs(t, err, nil)
	expect.Contains(t, summary, " checks passed, ")
	if !strings.HasSuffix(summary, " skipped") {
		t.Errorf("got the summary %q, want it to end with the number of skipped checks", summary)
	}
	i := slices.IndexFunc(seen.Results, func(r status.AuditResult) bool { return r.ID == "etcd-quorum" })
	if seen.Results[i].Note != "a test" {
		t.Errorf("skipped: %+v", seen.Results[i])
	}

	w.config.Audit.Skip = map[string]string{"etcd-qorum": "a typo"}
	if _, err := run(); !errors.Is(err, fail.ErrUsage) {
		t.Errorf("an unknown check: %v", err)
	}
}

// The audit judges the age of backups by the schedule of the daemon, as its page does.
func TestAuditOfWeeklyBackups(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.config.Audit.Kubeconfig = fakeAPIServer(t)
	weekly, err := schedule.Parse("@every 168h", time.UTC)
	w.must(err)
	w.config.Jobs = []config.Job{{Name: jobname.Snapshot, Schedule: weekly}, {Name: jobname.Verify, Schedule: weekly}}
	w.save(1)
	w.mustDo(jobname.Verify, w.slot())

	for _, c := range []struct {
		after time.Duration
		want  string
	}{{6 * 24 * time.Hour, "ok"}, {9 * 24 * time.Hour, "fail"}} { // 15 days have at least two slots
		w.advance(c.after)
		var seen *status.Audit
		// The error is ignored, because other checks fail.
		_, _ = w.worker().Do(t.Context(), cronjobs.Run{Job: jobname.Audit, Slot: w.slot(), Audited: func(a *status.Audit) { seen = a }})
		for _, r := range seen.Results {
			if (r.ID == "backup-recent" || r.ID == "backup-verified") && r.Verdict != c.want {
				t.Errorf("%s after another %v: %+v, expected %s", r.ID, c.after, r, c.want)
			}
		}
	}
}

// An audit that has seen nothing has not passed.
func TestAuditWithoutChecks(t *testing.T) {
	t.Parallel()
	seen := &status.Audit{Results: []status.AuditResult{
		{ID: "nodes-zones", Verdict: "skipped", Note: "one rack"},
		{ID: "nodes-count", Verdict: "not-checked", Note: "the Kubernetes API"},
	}}
	_, err := new(Worker).concludeAudit(seen)
	if !errors.Is(err, fail.ErrFindings) || !strings.HasSuffix(err.Error(), "for example, one check needs the Kubernetes API") {
		t.Errorf("got %v", err)
	}
}
