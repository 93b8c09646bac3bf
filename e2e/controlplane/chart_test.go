//go:build linux

package controlplane

import (
	"context"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

const chartConfig = `
server: {listen: ":2391", tokenFile: secrets/etcdha-token/token}
spoolDir: /var/lib/spool
stores: {disk: {url: /var/lib/backups}}
clusters:
- name: production
  endpoints: [https://127.0.0.1:2379]
  tls:
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/etcd/healthcheck-client.crt
    keyFile: /etc/kubernetes/pki/etcd/healthcheck-client.key
  stores: [disk]
  jobs: {snapshot: {schedule: "0 * * * *"}}
`

// From nothing to a verified backup: helm install with every value, and the commands of its notes.
func TestChartInstalls(t *testing.T) {
	t.Parallel()
	h := stacked(t, 1).cps[0]
	k := &kubernetes{h}
	k.applyMonitoringCRDs(t)
	const dir = "/etc/kubernetes/operator"
	h.write(dir+"/etcdha.yaml", chartConfig)
	h.write(dir+"/secrets/etcdha-token/token", strings.Repeat("t", 32))
	source, err := filepath.Abs(chart)
	check(t, err)
	typed := func(line string) string {
		return h.must("env", "KUBECONFIG="+superAdmin, "HOME="+dir, "PATH="+path.Dir(tool("helm"))+":"+path.Dir(tool("kubernetes/kubectl"))+":/usr/bin:/bin",
			"sh", "-ec", "cd "+dir+"; "+line).stdout
	}
	arguments := " etcdha " + source + " -n kube-system --set-file config=etcdha.yaml --values " + source + "/../testdata/every-value.yaml"
	notes := typed("helm install" + arguments)
	for line := range strings.Lines(notes) {
		if strings.HasPrefix(line, "  ") && !strings.Contains(line, " logs ") {
			typed(line)
		}
	}
	for object, want := range map[string]string{
		"prometheusrule/etcdha":      "EtcdhaBackupOverdue",
		"servicemonitor/etcdha":      "release: prometheus",
		"configmap/etcdha-dashboard": "Age of the newest backup",
		"serviceaccount/etcdha":      "eks.amazonaws.com/role-arn",
	} {
		if got := k.kubectl(t, "-n", "kube-system", "get", object, "-o", "yaml").stdout; !strings.Contains(got, want) {
			t.Errorf("%s lacks %q:\n%s", object, want, got)
		}
	}

	p := k.podOf(t, "daemonset", "etcdha")
	p.mount(t, k)
	daemon := h.startPod(p, p.env(t, k), "")
	wait.Until(t, "the first backup is verified", func(context.Context) error { // its run logs no success if the lock is lost right after it
		return h.run(tool("etcdha"), "snapshot", "verify", "latest", "--store=/var/lib/backups", "--cluster=production").err()
	})
	if !strings.Contains(daemon.stderr(), `"msg":"this instance is active","cluster":"production"`) {
		t.Errorf("the log is not JSON:\n%s", daemon.stderr())
	}

	typed("helm upgrade" + arguments + " --set dashboard=false")
	typed("helm uninstall etcdha -n kube-system")
	if left := k.kubectl(t, "-n", "kube-system", "get", "daemonsets,configmaps,prometheusrules", "-l", "app.kubernetes.io/name=etcdha", "-o", "name").stdout; left != "" {
		t.Errorf("left are %s", left)
	}
}
