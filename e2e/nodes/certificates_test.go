//go:build linux

package nodes

import (
	"fmt"
	"strings"
)

const kubeletCertificate = "/var/lib/kubelet/pki/kubelet-client-current.pem"

// signAgain defines the function expired CA KEY, which signs the certificate in its input again, valid only until now. Before v1beta4,
// kubeadm has no setting for that.
const signAgain = `set -o pipefail; cd /etc/kubernetes/pki
expired() {
  openssl x509 -x509toreq -copy_extensions copy -key $2 |
    openssl x509 -req -copy_extensions copy -CA $1.crt -CAkey $1.key -set_serial 1$RANDOM -days 0
}
`

// expire lets the certificates of kubeadm run out.
func (n *node) expire() {
	n.t.Helper()
	n.must(signAgain + `for pair in ca:apiserver{,-kubelet-client} front-proxy-ca:front-proxy-client \
  etcd/ca:{apiserver-etcd-client,etcd/{server,peer,healthcheck-client}}; do
  name=${pair#*:}; text=$(expired ${pair%:*} $name.key <$name.crt); echo "$text" >$name.crt
done
field() { awk "/client-$1-data/ { print \$2 }" $file | base64 -d; }
for file in ../{admin,super-admin,controller-manager,scheduler}.conf; do
  data=$(field certificate | expired ca <(field key) | base64 -w0)
  text=$(sed "s|\(client-certificate-data:\).*|\1 $data|" $file); echo "$text" >$file
done
sleep 1`)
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
	n.must(signAgain + `systemctl stop kubelet; file=` + kubeletCertificate + `
text=$(expired ca $file <$file && openssl pkey -in $file); echo "$text" >$file; sleep 2`)
	n.powerOff()
	n.powerOn()
	n.cluster.until("kubelet refuses its certificate", func() error {
		return n.run("journalctl -b -u kubelet | grep 'client certificate in /etc/kubernetes/kubelet.conf is expired'").err()
	})
}

// hasRenewed checks that the API serves, and that kubelet reaches it at server, under its old name, with a certificate that it renews.
func (n *node) hasRenewed(server string) {
	n.t.Helper()
	const lease = "kubectl --kubeconfig=/etc/kubernetes/kubelet.conf --request-timeout=10s " +
		"-n kube-node-lease get -o jsonpath={.spec.renewTime} lease "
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
	for _, want := range []string{"server: " + server, "user: system:node:" + n.name, "client-certificate: " + kubeletCertificate} {
		if !strings.Contains(config, want+"\n") {
			n.t.Errorf("kubelet.conf lacks %q:\n%s", want, config)
		}
	}

	n.cluster.until("the administrator reaches the API", func() error { return n.run("kubectl get --raw=/readyz").err() })
}

// renewsCertificates lets the certificates of the only node run out twice. The node has another name than its host.
func (n *node) renewsCertificates() {
	n.t.Helper()
	// An old kubeadm gives kubelet the controlPlaneEndpoint. A new kubelet.conf always has the node itself.
	installed, own := find(n.t, `server: (.*)`, n.read("/etc/kubernetes/kubelet.conf")), "https://"+n.address+":7443"
	n.expire()
	n.must(strings.TrimSpace(blocks(n.t, "certificates.md", "Renew expired certificates")[0]) + " --yes")
	n.hasRenewed(installed)

	n.must(`echo renamed > /etc/hostname; sed -i 's/ARGS="/&--hostname-override=` + n.name + ` /' /var/lib/kubelet/kubeadm-flags.env`)
	n.expireWhileOff()
	n.write("/root/failing/kubeadm", `#!/bin/sh
case "$*" in *"kubeconfig kubelet"*) echo "the disk is full" >&2; exit 1 ;; esac
PATH=${PATH#*:} exec kubeadm "$@"
`)
	r := n.run("chmod +x failing/kubeadm; PATH=/root/failing:$PATH etcdha recover --yes")
	if r.code != 1 || !strings.Contains(r.stderr, "the disk is full") {
		n.t.Fatalf("recover does not report that kubeadm has failed: %+v", r)
	}
	n.cluster.logf("%s", n.must("etcdha recover --yes"))
	n.hasRenewed(own)
}
