package audit

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// unitProcesses are the command lines of the units on a control-plane host that was set up by hand.
const unitProcesses = `
/usr/local/bin/etcd --name m1 --listen-client-urls https://192.0.2.1:2379,https://127.0.0.1:2379 ` +
	`--listen-peer-urls https://192.0.2.1:2380 --initial-cluster-state new --data-dir=/var/lib/etcd
/usr/local/bin/kube-apiserver --advertise-address=192.0.2.1 --allow-privileged=true ` +
	`--etcd-cafile=/var/lib/kubernetes/ca.pem --etcd-servers=https://192.0.2.1:2379,https://192.0.2.2:2379 --v=2
/usr/local/bin/kube-controller-manager --kubeconfig=/var/lib/kubernetes/components.kubeconfig ` +
	`--leader-elect=true --leader-elect-lease-duration=30s --v=2
/usr/local/bin/kube-scheduler --config=/var/lib/kubernetes/scheduler.yaml --v=2
/usr/lib/systemd/systemd-journald`

// byHand moves the control plane to three hosts that are no nodes, where systemd runs every component. The audit runs on
// controller-1, whose apiserver does not know the third member. Its scheduler and kubectl use only the second apiserver.
func byHand(t *testing.T, o *observation) {
	root := t.TempDir()
	const kubeconfig = "clusters: [{name: c, cluster: {server: 'https://%s:6443'}}]\n" +
		"contexts: [{name: c, context: {cluster: c}}]\ncurrent-context: c\n"
	write(t, root, map[string]string{
		"var/lib/kubernetes/components.kubeconfig": fmt.Sprintf(kubeconfig, "127.0.0.1"),
		"var/lib/kubernetes/scheduler.kubeconfig":  fmt.Sprintf(kubeconfig, "192.0.2.2"),
		"var/lib/kubernetes/scheduler.yaml": "kind: KubeSchedulerConfiguration\nclientConnection:\n" +
			"  kubeconfig: /var/lib/kubernetes/scheduler.kubeconfig\n" +
			"leaderElection:\n  leaderElect: true\n",
	})

	var processes []process
	for line := range strings.Lines(strings.TrimSpace(unitProcesses)) {
		processes = append(processes, process{args: strings.Fields(line), root: root, environment: []string{}})
	}

	o.nodes, o.components = o.nodes[3:], nil
	o.clients = append(o.clients[3:], client{name: yourKubectl, file: "admin.kubeconfig", server: "192.0.2.2:6443"})
	for i := range o.servers {
		o.servers[i].node, o.servers[i].version = "", "v1.36.3"
	}
	for i := range o.leases {
		o.leases[i].holder = "controller-1"
	}

	o.thisHost = node{name: "controller-1", addresses: []string{"192.0.2.1"}}
	o.readProcesses(&files{t.Context(), slog.New(slog.DiscardHandler)}, processes)
	o.dropUnrelated()
}

// write writes files below a directory.
func write(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
