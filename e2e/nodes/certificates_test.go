//go:build linux

package nodes

import (
	"fmt"
	"strings"
)

const kubeletCertificate = "/var/lib/kubelet/pki/kubelet-client-current.pem"

// expire lets the certificates of kubeadm run out.
func (n *node) expire() {
	n.t.Helper()
	n.must(`{ etcdha restore kubeadm-config --node-only; echo 'certificateValidityPeriod: 1s'; } > expired.yaml
kubeadm certs renew all --config=expired.yaml`)
	n.cluster.until("etcd refuses its clients", func() error {
		if r := n.run("etcdha endpoint health"); !strings.Contains(r.stderr, "expired") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

// expireWhileOff also lets the certificate of kubelet run out, and reboots the node.
func (n *node) expireWhileOff() {
	n.t.Helper()
	n.expire()
	n.must(`systemctl stop kubelet
kubeadm kubeconfig user --config=expired.yaml --client-name=system:node:` + n.name + ` --org=system:nodes --validity-period=1s |
  awk '/client-(certificate|key)-data/ { print $2 }' | while read -r part; do echo "$part" | base64 -d; done > ` + kubeletCertificate + `
while openssl x509 -noout -checkend 0 -in ` + kubeletCertificate + `; do sleep 1; done; sleep 1`)
	n.powerOff()
	n.powerOn()
	n.cluster.until("kubelet refuses its certificate", func() error {
		return n.run("journalctl -b -u kubelet | grep 'client certificate in /etc/kubernetes/kubelet.conf is expired'").err()
	})
}

// hasRenewed checks that the API serves, and that kubelet reaches it on its own node, under its old name, with a certificate that it renews.
func (n *node) hasRenewed() {
	n.t.Helper()
	const lease = "kubectl --kubeconfig=/etc/kubernetes/kubelet.conf --request-timeout=10s -n kube-node-lease get -o jsonpath={.spec.renewTime} lease "
	first := ""
	n.cluster.until("kubelet renews its lease", func() error {
		r := n.run(lease + n.name)
		if r.code != 0 {
			return r.err()
		}
		if first == "" || first == r.stdout {
			first = r.stdout
			return fmt.Errorf("it is of %s", first)
		}
		return nil
	})
	config := n.read("/etc/kubernetes/kubelet.conf")
	for _, want := range []string{"server: https://" + n.address + ":7443\n", "user: system:node:" + n.name + "\n", "client-certificate: " + kubeletCertificate + "\n"} {
		if !strings.Contains(config, want) {
			n.t.Errorf("kubelet.conf lacks %q:\n%s", want, config)
		}
	}
	n.cluster.until("the administrator reaches the API", func() error { return n.run("kubectl get --raw=/readyz").err() })
}

// renewsCertificates lets the certificates of the only node run out three times. The node has another name than its host.
func (n *node) renewsCertificates() {
	n.t.Helper()
	n.expire()
	n.must(blocks(n.t, "disasters.md", "Certificates that ran out")[0])
	n.hasRenewed()

	n.must(`echo renamed > /etc/hostname; sed -i 's/ARGS="/&--hostname-override=` + n.name + ` /' /var/lib/kubelet/kubeadm-flags.env`)
	n.expireWhileOff()
	n.must(blocks(n.t, "disasters.md", "The certificate of kubelet ran out")[0])
	n.hasRenewed()

	n.expireWhileOff()
	n.write("/root/failing/kubeadm", `#!/bin/sh
case "$*" in *"kubeconfig kubelet"*) echo "the disk is full" >&2; exit 1 ;; esac
PATH=${PATH#*:} exec kubeadm "$@"
`)
	if r := n.run("chmod +x failing/kubeadm; PATH=/root/failing:$PATH etcdha recover --yes"); r.code != 1 || !strings.Contains(r.stderr, "the disk is full") {
		n.t.Fatalf("recover does not report that kubeadm has failed: %+v", r)
	}
	n.cluster.logf("%s", n.must("etcdha recover --yes"))
	n.hasRenewed()
}
