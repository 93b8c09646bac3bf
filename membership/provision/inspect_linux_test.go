package provision_test

import (
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

func TestLookReportsTheMemberOfAHost(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		empty := do(m, provision.Look, otherPeerURL)
		expect.Equal(t, "name", empty.Name, hostName)
		expect.Equal(t, "peer URLs", empty.PeerURLs, []string{peerURL})
		expect.Equal(t, "file of an empty host", empty.Etcd.File, "")
		expect.Contains(t, empty.Addresses, ownAddress, otherAddress)

		m1 := m.startEtcd()
		r := do(m, provision.Look, otherPeerURL)
		expect.Equal(t, "file and program", []string{r.Etcd.File, r.Etcd.Program}, []string{host.UnitFile, provision.Program})
		expect.Equal(t, "owner", r.Etcd.Owner, m1.owner)
		expect.Equal(t, "flags", etcdflags.Map(r.Etcd.Flags), etcdflags.Map(flagsOf("m1", ownAddress)))
		expect.Equal(t, "has systemd, needs a guard, is a pod, is a node",
			[]bool{r.HasSystemd, r.Etcd.NeedsGuard, r.Etcd.IsPod, r.IsNode}, []bool{true, true, false, false})
		expect.Contains(t, r.CAKeys, pki+"/ca.key")

		want := membership.Listed{ID: quorum.ID(m1.owner.Member), Name: "m1", PeerURLs: []string{peerURL}, ClientURLs: []string{clientURL}}
		_, err := m1.Defragment(t.Context(), clientURL) // it commits the db
		expect.NoError(t, err)
		m.systemctl("stop etcd")
		expect.Equal(t, "members in the db", do(m, provision.ListMembers, none), []membership.Listed{want})
	})
}

func TestLookReportsAControlPlaneNode(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.program("kubeadm", "echo v1.34.1")
		m.startUnit("kubelet", idleUnit)
		write(t, host.KubeletSettings, "staticPodPath: /etc/kubernetes/manifests\n")
		write(t, host.KubeletKubeconfig, "kind: Config\n")
		write(t, etcdflags.Manifest, manifestOf("etcd", flagsOf("m1", ownAddress)...))
		write(t, apiserverManifest, manifestOf("kube-apiserver", "--etcd-servers="+clientURL))

		r := do(m, provision.Look, otherPeerURL)
		expect.Contains(t, r.Kubeadm, "1.34.1")
		expect.Equal(t, "servers", r.Servers, []string{clientURL})
		expect.Equal(t, "is a node, runs static pods, is stacked, is a pod",
			[]bool{r.IsNode, r.RunsStaticPods, r.IsStacked, r.Etcd.IsPod}, []bool{true, true, true, true})
	})
}
