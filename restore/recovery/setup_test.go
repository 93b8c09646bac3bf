package recovery

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/membership"
)

// New hosts, which the target names by DNS, become nodes. So does one whose setup was interrupted before its kubelet started.
func TestPlanForNewHosts(t *testing.T) {
	v := world("empty off", "empty off")
	v.Backup.Files, v.Gone = true, v.Backup.Members
	for _, h := range v.Hosts {
		name := h.Name + ".example"
		v.Target = append(v.Target, membership.TargetMember{Name: "new-" + h.Name, PeerURLs: []string{"https://" + name + ":2380"}})
		h.Etcd, h.APIServer, h.Kubeadm, h.Aliases = Etcd{DataDir: h.Etcd.DataDir}, APIServer{}, Kubeadm{Program: true}, []string{name}
	}
	v.Hosts[1].Kubeadm = Kubeadm{Program: true, Authorities: true, Certificates: true}
	v.nameNew()
	plan, err := v.Plan()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range plan {
		got = append(got, string(p.Kind)+" "+strings.Join(p.Hosts, " "))
	}
	want := "write the certificates m1 m2; restore the data m1; start etcd m1; write the manifests of kube-apiserver m1; join the cluster, and get its data m2; " +
		"write the manifests of kube-apiserver m2; label and taint the node m1 m2; let kubelet renew its certificate m1 m2; compare with the backup, and take a new one m1"
	if strings.Join(got, "; ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, "; "), want)
	}
	if lines := plan[0].Lines[1]; !strings.Contains(lines, "kubeadm-config backup --name=new-m2 --peer-urls=https://m2.example:2380 >") {
		t.Error(lines)
	}
}

// A manifest with a mistake has settings that kubeadm does not know.
func TestAnInvalidManifestIsNotOverwritten(t *testing.T) {
	v := world("whole off")
	v.Hosts[0].Etcd.Service, v.Hosts[0].Invalid = "", "etcd.yaml is not a valid manifest"
	if plan, err := v.Plan(); len(plan) > 0 || err == nil || err.Error() != "m1: etcd.yaml is not a valid manifest" {
		t.Errorf("%+v, %v", plan, err)
	}
}
