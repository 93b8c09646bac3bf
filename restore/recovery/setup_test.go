package recovery

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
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
	v.WithFiles, v.Hosts[0].MissingFiles = []string{"kubeadm"}, []string{"kubeadm"}

	plan, err := v.plan()
	want := "write the certificates m1 m2; restore the data m1; start etcd m1; " +
		"write the manifests of kube-apiserver m1; join the cluster, and get its data m2; " +
		"write the manifests of kube-apiserver m2; label and taint the node m1 m2; " +
		"let kubelet renew its certificate m1 m2; take a backup m1; compare with the old backup m1"
	if got := steps(plan, err); got != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}

	const config = "kubeadm-config backup --accept-missing-keys --name=new-m2 --peer-urls=https://m2.example:2380 >"
	if lines := fmt.Sprint(plan.Steps[0].Commands(v.Hosts[1])); !strings.Contains(lines, config) {
		t.Error(lines)
	}
	if lines := plannedLines(t, v); !strings.Contains(lines, "--with-files=kubeadm") {
		t.Errorf("the planned backup lacks the restored files:\n%s", lines)
	}
}

// externalWorld has two new hosts with units of etcd. For kubeadm, etcd is external, and on a lost host.
func externalWorld() *View {
	v := world("empty off, empty off")
	v.Backup.Files, v.Backup.Content.KubeadmServers = true, []string{"https://192.0.2.99:2379"}
	for _, h := range v.Hosts {
		v.Target = append(v.Target, membership.TargetMember{Name: h.Name, PeerURLs: h.Etcd.PeerURLs})
		h.Etcd.Service, h.APIServer, h.Kubeadm = membership.RenderSystemd, APIServer{}, Kubeadm{Program: true}
	}
	return v
}

func plannedLines(t *testing.T, v *View) (lines string) {
	t.Helper()
	plan, err := v.plan()
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range plan.Steps {
		lines += fmt.Sprintln(step.Commands(step.On[0]))
	}
	return lines
}

func TestNewNodesUseTheNewMembersOfAnExternalEtcd(t *testing.T) {
	v := externalWorld()
	lines, servers := plannedLines(t, v), strings.Join(clientURLs(v.Backup.Content.Members), ",")
	for part, want := range map[string]int{"--etcd-servers=" + servers: 2, "--topology=external": 1, "etcd local": 0} {
		if got := strings.Count(lines, part); got != want {
			t.Errorf("%q appears %d times, want %d:\n%s", part, got, want, lines)
		}
	}
	v.Hosts[1].Etcd.Service = ""
	if _, err := v.plan(); !errors.Is(err, fail.ErrUnsafe) {
		t.Errorf("without a unit of etcd: %v", err)
	}
}

func TestSeparateHostsOfEtcdDoNotBecomeNodes(t *testing.T) {
	v := externalWorld()
	apiServer := APIServer{File: "kube-apiserver.yaml", Servers: v.Backup.Content.KubeadmServers}
	v.Hosts = append(v.Hosts, &Host{Destination: "cp1", Name: "cp1", APIServer: apiServer})
	if lines := plannedLines(t, v); strings.Contains(lines, "kubeadm init") {
		t.Error(lines)
	}
}

func TestRenewalLeavesAnExternalEtcdAlone(t *testing.T) {
	v := world("whole expired")
	h := v.Hosts[0]
	h.Kubeadm = Kubeadm{Program: true, CA: true, CertificatesDir: "/ssl"}
	if lines := plannedLines(t, v); !strings.Contains(lines, "renew all --cert-dir=/ssl") || strings.Contains(lines, "restart etcd") {
		t.Error(lines)
	}
	h.Certificates = []Certificate{{Expired: true, OfEtcd: true}}
	if h.canRenew() {
		t.Error("kubeadm would renew a certificate without its CA")
	}
}

func TestASalvageKnowsThatEtcdIsExternal(t *testing.T) {
	v := world("whole damaged off").observed()
	v.Salvage.Content.KubeadmServers = member(1).ClientURLs
	if s := v.source(); s.mode != modeSalvage || !s.state.isExternal() {
		t.Errorf("way %d: %+v", s.mode, s.state)
	}
}

func TestAnUnreadConfigurationIsNotTakenForStacked(t *testing.T) {
	for _, isSetUp := range []bool{false, true} {
		v := externalWorld()
		v.Backup.Content.KubeadmServers, v.Backup.Content.KubeadmUnread = nil, true
		for _, h := range v.Hosts {
			h.Kubeadm.Certificates, h.Kubeadm.Kubelet = isSetUp, isSetUp
		}
		if got := v.describe(); !strings.Contains(got, "at the old etcd") {
			t.Error(got)
		}
	}
}

// A bare host looks for CAs only in the default directory, and kubeadm only in the certificatesDir.
func TestAdviceForMissingCAsFitsAnyCertificatesDir(t *testing.T) {
	v := externalWorld()
	v.Backup.Files, v.Backup.Content.HostKeys = false, "none"
	if got := v.describe(); !strings.Contains(got, "is not /etc/kubernetes/pki, also create /etc/kubernetes/pki as a link") {
		t.Error(got)
	}
}
