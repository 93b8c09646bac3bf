package audit

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/timer"
)

// What a component reads from files counts as if it were on its command line.
func TestSettingsInFiles(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"scheduler.yaml": "kind: KubeSchedulerConfiguration\nleaderElection:\n  leaseDuration: 40s\n  retryPeriod: 5s\n",
		"enc.yaml": "resources:\n- resources: [secrets]\n  providers:\n" +
			"  - secretbox: {keys: [{name: a, secret: c2VjcmV0}]}\n  - identity: {}\n",
		"broken.yaml": "resources: {",
	} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f := &files{t.Context(), slog.New(slog.DiscardHandler)}

	scheduler := component{name: schedulerName, args: []string{"--config=/scheduler.yaml", "--leader-elect-retry-period=1s"}}
	if !scheduler.hasUnreadConfig() {
		t.Error("the configuration was not read, and does not count as unknown")
	}

	scheduler.readSettings(f, root)
	e := scheduler.election()
	expect.Equal(t, "has an unread configuration", scheduler.hasUnreadConfig(), false)
	expect.Equal(t, "lease duration", e.lease.String(), "40s")
	expect.Equal(t, "retry period", e.retry.String(), "1s")

	for file, want := range map[string]string{"/enc.yaml": "secretbox", "/broken.yaml": "", "/missing.yaml": ""} {
		apiserver := component{name: apiserverName, args: []string{"--encryption-provider-config=" + file}}
		apiserver.readSettings(f, root)
		if apiserver.encryption != want {
			t.Errorf("%s: provider %q, want %q", file, apiserver.encryption, want)
		}
	}
}

// A file can hang, as on a mount whose server is gone.
func TestFileHangs(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	gone := make(chan struct{})
	defer close(gone)
	f := &files{ctx, slog.New(slog.DiscardHandler)}
	if _, err := within(f, func() ([]byte, error) { <-gone; return nil, nil }); !errors.Is(err, timer.ErrAbandoned) {
		t.Errorf("got %v", err)
	}
}

// Any process can be called kubelet and name a pipe or a device as its kubeconfig. To open one could hang or do harm.
func TestOnlyRegularFiles(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	f := &files{t.Context(), slog.New(slog.DiscardHandler)}
	for _, name := range []string{pipe, t.TempDir()} {
		if data, err := f.read(name); err == nil || err.Error() != "not a regular file" {
			t.Errorf("%s: %q, %v", name, data, err)
		}
	}
}

// kubeadm's kubeconfig may have several names on a host. It is one client.
func TestSameFile(t *testing.T) {
	dir := t.TempDir()
	one, other := filepath.Join(dir, "admin.conf"), filepath.Join(dir, "config")
	if err := os.WriteFile(one, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(one, other); err != nil {
		t.Fatal(err)
	}
	f := &files{t.Context(), slog.New(slog.DiscardHandler)}
	if !f.same(one, other) || f.same(one, filepath.Join(dir, "missing")) {
		t.Error("files are confused")
	}
}

// Components that systemd runs have no image whose tag is a version. The apiserver says it.
func TestServerVersion(t *testing.T) {
	c := newCluster(t)
	c.objects["/version"] = `{"gitVersion":"v1.36.3"}`
	s := server{address: c.Listener.Addr().String()}
	s.probe(t.Context(), "")
	if s.err != nil || s.version != "v1.36.3" {
		t.Errorf("version %q, %v", s.version, s.err)
	}
	o := &observation{servers: []server{s}, nodes: []node{{name: "w-1", kubelet: "v1.37.0"}}}
	i := slices.IndexFunc(nodeChecks, func(c Check) bool { return c.ID == "version-skew" })
	if r := run(o, nodeChecks[i:i+1], nil)[0]; r.Verdict != Failed {
		t.Errorf("a kubelet that is newer than the apiserver: %s %s", r.Verdict, r.Note)
	}
}

// A laptop that audits production may run another cluster, as with kind. Its processes are not those of production.
func TestProcessesOfAnotherCluster(t *testing.T) {
	root := t.TempDir()
	kubeconfig := "clusters: [{name: c, cluster: {server: 'https://127.0.0.1:6443'}}]\n" +
		"contexts: [{name: c, context: {cluster: c}}]\ncurrent-context: c\n"
	if err := os.WriteFile(filepath.Join(root, "scheduler.conf"), []byte(kubeconfig), 0o600); err != nil {
		t.Fatal(err)
	}
	processes := []process{
		{args: []string{"/usr/bin/kube-scheduler", "--kubeconfig=/scheduler.conf"}, root: root},
		{args: []string{"etcd"}, root: root},
	}
	f := &files{t.Context(), slog.New(slog.DiscardHandler)}

	for _, c := range []struct {
		name                string
		here                node
		components, clients int
	}{
		{"a laptop", node{name: "laptop"}, 0, 0},
		{"a node", node{name: "cp-1"}, 2, 1},
		{"the host of an apiserver that is no node", node{name: "controller-1", addresses: []string{"198.51.100.1"}}, 2, 1},
		{"the host of an external member", node{name: "etcd-1", addresses: []string{"192.0.2.3"}}, 1, 0},
	} {
		o := sound(t)
		o.nodes, o.servers, o.components, o.clients = o.nodes[:2], []server{{address: "198.51.100.1:6443"}}, nil, nil
		o.thisHost = c.here
		o.readProcesses(f, processes)
		o.dropUnrelated()
		if len(o.components) != c.components || len(o.clients) != c.clients {
			t.Errorf("%s: %+v, %+v", c.name, o.components, o.clients)
		}
	}
}

// A laptop may run an etcd at the default endpoint. No other host reaches it, so it is not that of the cluster.
func TestEtcdOfAnotherCluster(t *testing.T) {
	for _, c := range []struct{ here, url, needs string }{
		{"laptop", "http://localhost:2379", "etcd's client URLs: pass --endpoints (the etcd on this host does not belong to the cluster)"},
		{"laptop", "https://192.0.2.1:2379", ""}, // through a tunnel
		{"cp-1", "http://localhost:2379", ""},
	} {
		o := sound(t)
		o.thisHost.name = c.here
		o.watch(t, "m1 leader")
		o.etcd.Members[0].ClientURLs, o.etcd.Members[0].PeerURLs = []string{c.url}, []string{"http://localhost:2380"}
		o.dropUnrelated()
		if o.missing[etcdMembers] != c.needs || (o.etcd == nil) != (c.needs != "") {
			t.Errorf("%s at %s: %+v, needs %q", c.here, c.url, o.etcd, o.missing[etcdMembers])
		}
	}
}

// The sandbox of the systemd service hides the processes and addresses of its host. Its components are unknown, not absent.
func TestSandbox(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	o := sound(t)
	short, _, _ := strings.Cut(host, ".")
	o.nodes[1].name = strings.ToUpper(short) + ".cluster.example.com"
	if o.thisHost = o.identifyHost(); o.thisHost.name != o.nodes[1].name {
		t.Errorf("this host is %s, expected the node %s", o.thisHost.name, o.nodes[1].name)
	}
	o.components = nil
	parts := o.electedOn(PartScheduler, schedulerName, hostInfo{name: o.thisHost.name, node: &o.nodes[1], controlPlane: true})
	if len(parts) != 1 || parts[0].State != Unknown {
		t.Errorf("the scheduler of this host: %+v", parts)
	}
}
