package runbook

import "strings"

// Commands that stop and start a kube-apiserver, whether kubelet or systemd runs it.
var (
	stopAPIServer  = []string{"etcdha host stop apiserver"}
	startAPIServer = []string{"etcdha host start apiserver"}
)

// apiServerFile is a shell expression that yields the path of a stopped kube-apiserver's static pod manifest, or else the
// path of its systemd unit. The choice is made when the command runs, because the host that generates the runbook cannot
// easily tell how another host runs kube-apiserver.
const apiServerFile = `"$(ls /etc/kubernetes/kube-apiserver.yaml 2>/dev/null || systemctl show -p FragmentPath --value kube-apiserver)"`

// rewireCommand returns the command that sets the etcd servers of a stopped kube-apiserver. The arguments must already
// be quoted for the shell.
func rewireCommand(servers ...string) string {
	return command("etcdha apiserver rewire --offline", "--file="+apiServerFile, "--etcd-servers="+strings.Join(servers, ","))
}
