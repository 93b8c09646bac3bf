//go:build linux

package nodes

import (
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

const (
	agentManifest = "/etc/kubernetes/manifests/etcdha-follow.yaml"
	installAgent  = "etcdha apiserver install --interval 2s --settle 4s --wait 5m --render "
	agentMetrics  = "curl -sS --insecure https://127.0.0.1:8383/metrics"

	agentReadiness = "curl -sS --fail-with-body --insecure https://127.0.0.1:8383/readyz"
)

// byAgents replaces a member while the static pod and the unit of apiserver install run. They give the new list to their apiservers before
// the old member is removed, and to kubeadm's configuration.
func (r *rewiring) byAgents() {
	cp1, w4 := r.cp1, r.bootEtcdHost("w4", r.cp1)
	cp1.loadImage()
	cp1.killAt("waiting: process", rewireTo(r.members...)) // the agent completes this change
	find(r.t, "^etcdha apiserver rewire --etcd-servers .*"+r.members[2].address, cp1.advised(toContinue))
	cp1.startAgent(image, strings.NewReplacer())
	cp1.serves(r.members...)
	cp1.eventually("! ls -A /etc/kubernetes/manifests | grep '^[.]'")
	r.addService()

	wanted := []*node{r.members[1], r.members[2], w4}
	example := manual.Examples(r.t, "docs/apiserver.md")[0]
	line := strings.Replace(example.Command, "192.0.2.14", w4.address, 1)
	if r.lab.Version().ForgetsPromotions() {
		cp1.prints(line, 11, "can forget a promotion", "upgrade every member")
		line += " --force-unsafe='etcd is upgraded later'"
	}
	replace := cp1.start(line)
	cp1.eventually("etcdha member list | grep " + w4.address)
	asUnit(w4, "existing", append(wanted, r.members[0])...)
	replaced := replace.wait()
	expect.NoError(r.t, replaced.err())
	example.Check(r.t, replaced.stderr)
	cp1.lists(memberNames, "w2", "w3", "w4")
	cp1.serves(wanted...)
	r.cp2.serves(wanted...)
	cp1.lists("kubectl -n kube-system get configmap kubeadm-config -o yaml | grep -o 'https://[0-9.]*:2379' | sort -u",
		strings.Split(clientURLs(wanted...), ",")...)
	cp1.eventually("kubeadm upgrade diff >diff; ! grep '^[+-].*--etcd-servers' diff")
	// Up to three rewires: the killed change, with w4, and without w1.
	cp1.eventually(agentMetrics + ` | grep -x 'etcdha_apiserver_rewires_total{result="done"} [1-3]'`)
	cp1.prints(agentMetrics+" | grep rewires_total", 0, `{result="failed"} 0`)
	cp1.prints("etcdha snapshot save --store /var/backups/etcd", 0, "ok    records")
	cp1.eventually("{ etcdha status || true; } | grep 'set endpoints: .*" + w4.address + "'") // the configuration still names w1

	// The pod also finds etcdha in /usr/local/bin; a mount saves the build of such an image. kubelet would wait seven minutes for
	// an agent that ignores SIGTERM.
	cp1.startAgent(lab.Busybox, strings.NewReplacer(
		"    volumeMounts:\n", "    volumeMounts:\n    - {name: etcdha, mountPath: /usr/local/bin/etcdha, readOnly: true}\n",
		"  volumes:\n", "  volumes:\n  - {name: etcdha, hostPath: {path: /usr/bin/etcdha}}\n",
	))
}

// addService sets up the service as the tutorial does. Both agents have to work afterwards, without a restart.
func (r *rewiring) addService() {
	r.cp2.must(installAgent + "systemd >/etc/systemd/system/etcdha-follow.service")
	r.cp2.must("systemctl enable --now etcdha-follow")

	r.cp1.must(fmt.Sprintf("AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s etcdha init --store '%s'",
		siteWriter, siteWriterSecret, startSiteStore(r.members[1])))
	r.cp1.must("rm " + recoveryKey + "; etcdha init --hosts cp2")
	for _, n := range []*node{r.cp1, r.cp2} {
		n.eventually("systemctl is-active etcdha && " + agentReadiness)
		n.must(`test -z "$(find /var/lib/etcdha -type f -perm /066)"`)
	}
}

// startAgent puts the printed pod in place, with changes, and waits until it runs that image and its probes pass.
func (n *node) startAgent(image string, changes *strings.Replacer) {
	n.t.Helper()
	n.write("agent.yaml", changes.Replace(n.must(installAgent+"static-pod --image "+image)))
	n.must("cp agent.yaml " + agentManifest)
	n.cluster.until("the agent is ready in "+image, func() error {
		const state = `{.status.containerStatuses[0].image} {.status.containerStatuses[0].ready}`
		return n.run(fmt.Sprintf("kubectl -n kube-system get pod etcdha-follow-%s -o jsonpath='%s' | grep -x '%s true'",
			n.name, state, image)).err()
	})
	n.must(passesLivenessProbe("pod/etcdha-follow-" + n.name))
}
