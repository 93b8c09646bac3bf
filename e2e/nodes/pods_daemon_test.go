//go:build linux

package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

const (
	manualBucket = "s3://backups/etcd?region=eu-central-1"
	s3Key        = "key-of-the-lab"
)

// serveS3 starts an S3 server with the bucket backups, on w1.
func (n *node) serveS3() {
	n.t.Helper()
	program, err := os.ReadFile(filepath.Join(bin, "versitygw"))
	expect.NoError(n.t, err)
	expect.NoError(n.t, os.WriteFile(n.disk("/root/versitygw"), program, 0o755))
	n.must(fmt.Sprintf(`mkdir -p /var/lib/s3/backups
systemd-run --unit s3 -E ROOT_ACCESS_KEY=%s -E ROOT_SECRET_KEY=%[1]s /root/versitygw -port :9000 /var/lib/s3`, s3Key))
}

// configuresFromManual writes the configuration under a heading, with the store of serveS3 and the node's etcd. It returns the
// flags with which the node reads the store.
func (o operator) configuresFromManual(heading string) string {
	o.t.Helper()
	url := fmt.Sprintf("s3://backups/%s?region=us-east-1&endpoint=http://%s:9000&path-style=true", o.dir, o.cluster.node("w1").address)
	config := blocksIn(o.t, "kubernetes.md", heading, "yaml")[0]
	if !strings.Contains(config, manualBucket) {
		o.t.Fatalf("the configuration under %q has another store than %s", heading, manualBucket)
	}
	config = strings.Replace(config, manualBucket, url, 1)
	config = regexp.MustCompile(`\[https://192\.0\.2\..*\]`).ReplaceAllString(config, "[https://"+o.address+":2379]")
	o.write(o.dir+"/etcdha.yaml", config)
	o.write(o.dir+"/secrets/etcd-store/access-key", s3Key)
	o.write(o.dir+"/secrets/etcd-store/secret-key", s3Key)
	o.write("/root/.aws/credentials", fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %[1]s\n", s3Key))
	o.makesAgeKeys("secrets/production-age")
	return fmt.Sprintf("--store '%s' --cluster production --identity secrets/production-age/identity.txt", url)
}

// runsDaemonSet runs the daemon as root beside a stacked etcd, and runs commands in its pod.
func (o operator) runsDaemonSet() {
	o.t.Helper()
	const heading = "Run a DaemonSet for stacked etcd"
	store := o.configuresFromManual(heading)
	o.sees(o.manual(heading)[0], `daemon set "etcdha" successfully rolled out`)
	o.verifiesAndRehearses("kube-system", "daemonset/etcdha", store)
	o.sees("kubectl -n kube-system logs daemonset/etcdha", "this instance is active")

	const inPod = "kubectl -n kube-system exec daemonset/etcdha -- /etcdha "
	o.sees(inPod+"daemon check", "production")
	o.sees(inPod+"member status", "cp1")

	save := o.manual("Run a command in a pod")[0]
	before := o.types("etcdha snapshot list " + store)
	o.types(save)
	if after := o.types("etcdha snapshot list " + store); strings.Count(after, "\n") <= strings.Count(before, "\n") {
		o.t.Errorf("%s has not added a backup:\n%s", save, after)
	}
	o.types(passesLivenessProbe("daemonset/etcdha"))
	const pods = "kubectl -n kube-system get pods -l app.kubernetes.io/name=etcdha -o jsonpath="
	o.types("id=$(" + pods + "'{.items[0].status.containerStatuses[0].containerID}'); " +
		"ctr -n k8s.io tasks kill --signal TERM ${id#containerd://}")
	o.cluster.until("the daemon has ended with code 0", func() error { return o.prints(pods+"'{..terminated.reason}'", "Completed") })
	o.types("kubectl delete -f etcdha-objects.yaml")
	o.podsEnd()
}

// runsDeployment runs two daemons on the worker, without root and without anything of their node.
func (o operator) runsDeployment() {
	o.t.Helper()
	const heading = "Run a Deployment for external etcd"
	store := o.configuresFromManual(heading)
	o.copiesCharts()
	o.types(`kubectl apply -f deploy/helm/testdata/monitoring-crds.yaml
mkdir secrets/etcdha-token secrets/production-etcd
cp /etc/kubernetes/pki/etcd/ca.crt secrets/production-etcd/
cp /etc/kubernetes/pki/etcd/healthcheck-client.crt secrets/production-etcd/tls.crt
cp /etc/kubernetes/pki/etcd/healthcheck-client.key secrets/production-etcd/tls.key`)
	o.cluster.until("the types of the Prometheus operator are served", func() error {
		return o.prints("kubectl api-resources --api-group monitoring.coreos.com", "servicemonitors", "prometheusrules")
	})
	o.sees(o.manual(heading)[0], `deployment "etcdha" successfully rolled out`)
	o.verifiesAndRehearses("etcd-backup", "deployment/etcdha", store)
	o.types("kubectl -n etcd-backup delete deployment etcdha")
	o.podsEnd()
}

// copiesCharts gives the operator deploy/helm of the checkout.
func (o operator) copiesCharts() {
	o.t.Helper()
	expect.NoError(o.t, os.CopyFS(o.disk("/root/"+o.dir+"/deploy/helm"), os.DirFS(filepath.Join(tree, "deploy/helm"))))
}

// installsChart goes from nothing to a rehearsed backup: helm install with every value, and the commands of its notes.
func (o operator) installsChart() {
	o.t.Helper()
	o.configures("chart.yaml")
	o.copiesCharts()
	o.write(o.dir+"/secrets/etcdha-token/token", strings.Repeat("t", 32))
	// Nothing can be pulled, and a node with two cores has no room for a pod that asks for two.
	install := strings.TrimSpace(o.manual("Install with Helm")[0]) +
		" --values deploy/helm/testdata/every-value.yaml --set image.pullPolicy=IfNotPresent --set resources.requests.cpu=100m"
	var follow string
	for line := range strings.Lines(o.types(install)) {
		switch {
		case strings.Contains(line, " logs "):
			follow = line
		case strings.HasPrefix(line, "  "):
			o.types(line)
		}
	}
	o.sees("kubectl -n kube-system get -o yaml prometheusrule/etcdha servicemonitor/etcdha configmap/etcdha-dashboard serviceaccount/etcdha",
		"EtcdhaBackupOverdue", "release: prometheus", "Age of the newest backup", "eks.amazonaws.com/role-arn")
	o.types("kubectl -n kube-system rollout status daemonset/etcdha")
	o.types(follow)
	o.verifiesAndRehearses("kube-system", "daemonset/etcdha", "--store /var/backups/chart --cluster production")
	o.sees("kubectl -n kube-system logs daemonset/etcdha", `"msg":"this instance is active","cluster":"production"`)

	o.types(strings.Replace(install, "helm install", "helm upgrade", 1) + " --set dashboard=false")
	o.types("helm uninstall etcdha -n kube-system")
	o.sees("kubectl -n kube-system get daemonsets,configmaps,prometheusrules -l app.kubernetes.io/name=etcdha", "No resources found")
}
