package runbook

import "strings"

// Commands that stop and start a kube-apiserver, whether kubelet or systemd runs it.
var (
	stopAPIServer  = []string{"etcdha host stop apiserver"}
	startAPIServer = []string{"etcdha host start apiserver"}
)

// apiServerFile is a shell expression for the path of a stopped kube-apiserver's manifest or systemd unit. The shell
// has to decide, because it is hard to see from another host which of the two is in use.
const apiServerFile = `"$(ls /etc/kubernetes/kube-apiserver.yaml 2>/dev/null || systemctl show -p FragmentPath --value kube-apiserver)"`

// rewireCommand returns the command that sets the etcd servers of a stopped kube-apiserver. The arguments must already
// be quoted for the shell.
func rewireCommand(servers ...string) string {
	return command("etcdha apiserver rewire --offline", "--file="+apiServerFile, "--etcd-servers="+strings.Join(servers, ","))
}
