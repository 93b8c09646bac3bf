package recovery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/membership"
)

// New hosts, which the target names by DNS, become nodes. So does one whose setup was interrupted before its kubelet started.
func TestPlanForNewHosts(t *testing.T) {
	v := world("empty off, empty off")
	v.Backup.Files, v.Gone = true, v.Backup.Members
	for _, h := range v.Hosts {
		name := h.Name + ".example"
		v.Target = append(v.Target, membership.TargetMember{Name: "new-" + h.Name, PeerURLs: []string{"https://" + name + ":2380"}})
		h.Etcd, h.APIServer, h.Kubeadm, h.Aliases = Etcd{DataDir: h.Etcd.DataDir}, APIServer{}, Kubeadm{Program: true}, []string{name}
	}
	v.Hosts[1].Kubeadm = Kubeadm{Program: true, Authorities: true, Certificates: true}
	plan, err := v.plan()
	want := "write the certificates m1 m2; restore the data m1; start etcd m1; write the manifests of kube-apiserver m1; join the cluster, and get its data m2; " +
		"write the manifests of kube-apiserver m2; label and taint the node m1 m2; let kubelet renew its certificate m1 m2; take a backup m1; compare with the old backup m1"
	if got := steps(plan, err); got != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}
	if lines := fmt.Sprint(plan.Steps[0].Commands(v.Hosts[1])); !strings.Contains(lines, "kubeadm-config backup --name=new-m2 --peer-urls=https://m2.example:2380 >") {
		t.Error(lines)
	}
}
