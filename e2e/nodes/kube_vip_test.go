//go:build linux

package nodes

import (
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/e2e/lab"
)

// kubeVIP stands in for kube-vip. Like that, it reads admin.conf once, retries without exiting, and has no liveness probe. Until its
// own kube-apiserver accepts it, the node cannot reach the controlPlaneEndpoint.
const kubeVIP = `apiVersion: v1
kind: Pod
metadata: {name: kube-vip, namespace: kube-system}
spec:
  hostNetwork: true
  containers:
  - name: kube-vip
    image: %[1]s
    imagePullPolicy: Never
    securityContext: {capabilities: {add: [NET_ADMIN]}}
    command:
    - sh
    - -c
    - |
      trap exit TERM
      cp /admin.conf /once.conf
      ip route add unreachable %[2]s
      until /%[3]s; do sleep 2; done
      ip route del unreachable %[2]s
      while sleep 1; do :; done
    volumeMounts: [{name: kubeconfig, mountPath: /admin.conf}, {name: kubectl, mountPath: /kubectl}]
  volumes:
  - {name: kubeconfig, hostPath: {path: /etc/kubernetes/admin.conf}}
  - {name: kubectl, hostPath: {path: %[4]s}}
`

// renewsBehindKubeVIP lets the certificates run out while kube-vip holds the address.
func (n *node) renewsBehindKubeVIP() {
	n.t.Helper()
	const manifest, endpoint = "/etc/kubernetes/manifests/vip.yml", "The controlPlaneEndpoint " + lab.Endpoint
	address, _, _ := strings.Cut(lab.Endpoint, ":")
	n.must("ip route add unreachable " + address)
	n.prints("etcdha recover --dry-run", 2, endpoint+" does not answer") // it has no store
	n.must("ip route del unreachable " + address)

	n.expire()
	request := n.ownKubectl("--kubeconfig=/once.conf --request-timeout=5s get --raw=/api")
	n.write(manifest, fmt.Sprintf(kubeVIP, lab.Busybox, address, request, strings.TrimSpace(n.must("type -P kubectl"))))
	n.cluster.until("kube-vip gives up the address", func() error { return n.run("ip route | grep 'unreachable " + address + "'").err() })
	n.prints("etcdha recover --yes", 0, "renew the certificates", endpoint+" is reachable and points to this cluster")
	n.must("rm " + manifest)
	n.cluster.until("kube-vip has ended", func() error { return n.run("! pgrep -f 'once[.]conf'").err() })
}
