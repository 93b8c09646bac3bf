package runbook

import "strings"

// What is run on the host of a kube-apiserver, whether kubelet or systemd runs it.
var (
	stopAPIServer  = []string{"etcdha host stop apiserver"}
	startAPIServer = []string{"etcdha host start apiserver"}
)

// apiServerFile is the file of a stopped kube-apiserver, as a word of a shell. Hardly anything outside a host shows whether it is a manifest or a unit.
const apiServerFile = `"$(ls /etc/kubernetes/kube-apiserver.yaml 2>/dev/null || systemctl show -p FragmentPath --value kube-apiserver)"`

// rewire returns the command that gives a stopped kube-apiserver other etcd servers. They are words of a shell.
func rewire(servers ...string) string {
	return command("etcdha apiserver rewire --offline", "--file="+apiServerFile, "--etcd-servers="+strings.Join(servers, ","))
}
