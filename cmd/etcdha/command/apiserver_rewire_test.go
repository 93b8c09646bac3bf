package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
)

// wired is a control plane with a real etcd and a manifest that names all of its members. No apiserver runs.
type wired struct {
	t       *testing.T
	file    string
	servers []string
	cluster *controlplane.Etcd
	members *apiserver.Membership
}

func newWired(t *testing.T) *wired {
	t.Helper()
	real, cluster := realEtcd(t, 3)
	config := real.Config()
	w := &wired{t: t, file: filepath.Join(t.TempDir(), "kube-apiserver.yaml"), servers: config.Endpoints, cluster: cluster}

	manifest := fmt.Sprintf(`apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver}
spec:
  containers:
  - name: kube-apiserver
    command:
    - kube-apiserver
    - --advertise-address=192.0.2.10
    - --secure-port=1
    - --etcd-cafile=%s
    - --etcd-certfile=%s
    - --etcd-keyfile=%s
    - --etcd-servers=%s
`, config.CACert, config.Cert, config.Key, strings.Join(w.servers, ","))
	if err := os.WriteFile(w.file, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}

	// These variables are for another etcd.
	t.Setenv("ETCDCTL_ENDPOINTS", "https://192.0.2.77:2379")
	t.Setenv("ETCDHA_CACERT", "/nonexistent/ca.crt")
	t.Setenv("ETCDCTL_CERT", "/nonexistent/client.crt")

	var err error
	if w.members, err = cluster.Observe(t.Context()); err != nil {
		t.Fatal(err)
	}
	return w
}

// run runs a command on the manifest.
func (w *wired) run(args ...string) (stdout, stderr string, err error) {
	var out, log bytes.Buffer
	app := newApp("v0")
	app.Writer, app.ErrWriter = &out, &log
	args = append([]string{"etcdha", "apiserver", args[0], "--file", w.file}, args[1:]...)
	if args[2] != "show" {
		args = append(args, "--copies", w.t.TempDir())
	}
	err = runApp(w.t.Context(), app, args)
	return out.String(), log.String(), err
}

// reported writes a report of this host's agent, dated at.
func (w *wired) reported(at time.Time) {
	w.t.Helper()
	f, err := host.ReadServers(w.file)
	if err != nil {
		w.t.Fatal(err)
	}
	r, err := apiserver.NewReport(f, w.members, apiserver.Wish{Members: w.members.Members}, []string{"192.0.2.10"})
	if err == nil {
		r.Host, err = os.Hostname()
	}
	r.Agent, r.At = true, at
	if err = errors.Join(err, w.cluster.Registry.Report(w.t.Context(), r)); err != nil {
		w.t.Fatal(err)
	}
}

func (w *wired) wantError(err error, kind error, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error()+" (hint: "+fail.Hint(err).Text+")", part) {
			w.t.Errorf("got the error %v (hint: %s), want %q in it", err, fail.Hint(err), part)
		}
		if kind != nil {
			expect.ErrorIs(w.t, err, kind)
		}
	}
}

// The file of the apiserver selects the etcd, not variables. A dry run returns the error that the change
// would.
func TestEtcdComesFromTheFile(t *testing.T) {
	rounds.FullOnly(t)
	w := newWired(t)
	stdout, _, err := w.run("show", "-w", "json")
	if err != nil || !strings.Contains(stdout, `"inStep":true`) {
		t.Errorf("%v\n%s", err, stdout)
	}
	_, _, err = w.run("rewire", "--from-members", "--endpoints", "https://127.0.0.1:1", "--command-timeout", "1s")
	w.wantError(err, nil, "127.0.0.1:1")

	two := strings.Join(w.servers[:2], ",")
	stdout, _, err = w.run("rewire", "--etcd-servers", two, "--dry-run", "-w", "json")
	if err != nil || !strings.Contains(stdout, `"changed":false,"wouldChange":true`) {
		t.Errorf("%v\n%s", err, stdout)
	}
	stdout, _, err = w.run("rewire", "--from-members", "--dry-run", "-w", "json")
	if err != nil || !strings.Contains(stdout, `"changed":false,"wouldChange":false`) {
		t.Errorf("%v\n%s", err, stdout)
	}
	stdout, _, err = w.run("rewire", "--etcd-servers", two+",https://127.0.0.1:1", "--dry-run")
	w.wantError(err, fail.ErrUnsafe, "https://127.0.0.1:1")
	if !strings.Contains(stdout, "+    - --etcd-servers="+two+",https://127.0.0.1:1") {
		t.Errorf("the change was not shown:\n%s", stdout)
	}

	swap(t, &console.CanAsk, func() bool { return true })
	question := ""
	swap(t, &console.Ask, func(_ context.Context, q string) (string, error) { question = q; return "no", nil })
	_, _, err = w.run("rewire", "--etcd-servers", two)
	w.wantError(err, nil, "you did not type yes")
	if !strings.HasPrefix(question, "Apply this change and let kubelet restart the apiserver?") {
		t.Errorf("asked: %s", question)
	}
}

// A list that this host's agent would change back is refused.
func TestRefusesListThatAgentWouldRevert(t *testing.T) {
	w := newWired(t)
	two := strings.Join(w.servers[:2], ",")
	w.reported(time.Now().Add(-time.Hour))
	for _, more := range []string{"--yes", "--dry-run"} {
		_, _, err := w.run("rewire", "--etcd-servers", two, more)
		w.wantError(err, fail.ErrUnsafe,
			"the agent on this host (etcdha apiserver follow) would change the server list back to "+strings.Join(w.servers, ","),
			"stop the agent first")
	}
	w.reported(time.Now().Add(-3 * time.Hour)) // older than the reports of a running agent
	if _, _, err := w.run("rewire", "--etcd-servers", two, "--dry-run"); err != nil {
		t.Error(err)
	}
}

// If the list is already right and a member is withdrawn, a failure to write the report is an error.
func TestReportFails(t *testing.T) {
	w := newWired(t)
	all := strings.Join(w.servers, ",")
	stdout, stderr, err := w.run("rewire", "--etcd-servers", all)
	expect.ErrorIs(t, err, nil)
	expect.Contains(t, stdout, "nothing to do")
	expect.Contains(t, stderr, "cannot record the new server list in etcd")
	if err := w.cluster.Registry.Withdraw(t.Context(), apiserver.Withdrawal{ID: w.members.Members[0].ID, Who: "test"}); err != nil {
		t.Fatal(err)
	}
	_, _, err = w.run("rewire", "--etcd-servers", all)
	w.wantError(err, controlplane.ErrAwaited,
		"waiting for this apiserver to report its etcd servers, but the report could not be saved: "+
			"kube-apiserver is not running with the expected "+
			"server list yet")
}
