package installer

import (
	"cmp"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
)

// Table has one row for each installer. The manual says which installers etcdha was tested with.
var Table = []Row{rke2, k3s, k0s, talos, openShift, kubespray}

// rancher returns the part of the description that k3s and RKE2 share. It is based on pkg/etcd and pkg/cluster of k3s.
func rancher(name, root, unit, joinPort string) *Installer {
	word := strings.ToLower(name)
	server := root + "/server"
	config := "/etc/rancher/" + word + "/config.yaml"

	return &Installer{
		Name: name, Page: "docs/k3s.md", RunsEtcd: true, NeedsBump: true, Mark: server, Config: config,

		DataDir: server + "/db/etcd", Settings: server + "/db/etcd/config", SQLite: server + "/db/state.db",
		CACert: server + "/tls/etcd/server-ca.crt", Cert: server + "/tls/etcd/client.crt", Key: server + "/tls/etcd/client.key",
		Kubeconfig: "/etc/rancher/" + word + "/" + word + ".yaml",
		Keep:       []string{server + "/token"},

		KeepIfPresent: []string{server + "/cred/encryption-config.json", "/etc/rancher/" + word + "/registries.yaml"},
		Unshared:      []string{"write-kubeconfig", "kubeconfig-output", "log", "cluster-reset"},
		WorkDir:       server,

		Log: advice.Command("journalctl -u " + unit),
		Members: advice.Hintf("to change etcd members, add or remove %s servers. To remove a server, run %s. "+
			"To add a server, set server: and token: in %s", name, advice.Command("kubectl delete node NAME"), config),
		Configure: advice.Hintf("with %s, set flags under etcd-arg, kube-apiserver-arg and so on in %s, then: %s",
			name, config, advice.Command("systemctl restart "+unit)),
		Renew: advice.Hintf("run on one server at a time: %s",
			advice.Commandf("systemctl stop %s && %s certificate rotate && systemctl start %[1]s", unit, word)),
		Recovery: rancherRecovery(name, root, unit, config, joinPort),
	}
}

func k3s(root, unit string) *Installer {
	i := rancher("k3s", cmp.Or(root, "/var/lib/rancher/k3s"), cmp.Or(unit, "k3s"), "6443")
	i.Units = "k3s*"
	return i
}

func rke2(root, _ string) *Installer {
	root = cmp.Or(root, "/var/lib/rancher/rke2")
	i := rancher("RKE2", root, "rke2-server", "9345")
	i.Units = "rke2-server"
	i.Log = advice.Command("tail /var/log/pods/kube-system_etcd-*/etcd/*.log")
	i.Recovery.Stop = []string{"RKE2_DATA_DIR=" + text.Quote(root) + " rke2-killall.sh"} // stopping the unit leaves RKE2's pods running
	return i
}

// k0s describes a k0s installation. It is based on pkg/backup and pkg/component/controller/etcd.go of k0s.
func k0s(root, _ string) *Installer {
	const config = "/etc/k0s/k0s.yaml"
	const restart advice.Command = "systemctl restart k0scontroller"
	root = cmp.Or(root, "/var/lib/k0s")
	pki := root + "/pki"

	return &Installer{
		Name: "k0s", Page: "docs/k3s.md", RunsEtcd: true, NeedsBump: true, Mark: pki, Units: "k0scontroller", Config: config,

		DataDir: root + "/etcd", SQLite: root + "/db/state.db",
		CACert: pki + "/etcd/ca.crt", Cert: pki + "/apiserver-etcd-client.crt", Key: pki + "/apiserver-etcd-client.key",
		Kubeconfig: pki + "/admin.conf",
		Keep:       []string{pki + "/ca.crt", pki + "/ca.key", pki + "/sa.key", pki + "/sa.pub", pki + "/etcd/ca.crt", pki + "/etcd/ca.key"},
		Unshared:   []string{"token-file", "spec.extensions", "spec.network", "spec.workerProfiles"},
		WorkDir:    root,

		Log: advice.Command("journalctl -u k0scontroller"),
		Members: advice.Hintf("to change etcd members, add or remove k0s controllers. To remove a controller, run %s. "+
			"To add a controller, join it with a token from %s",
			advice.Command("k0s etcd leave --peer-address ADDRESS"), advice.Command("k0s token create --role=controller")),
		Configure: advice.Hintf("with k0s, set flags under spec.storage.etcd.extraArgs, spec.api.extraArgs and so on in %s, then: %s",
			config, restart),
		Renew:    advice.Hintf("k0s renews the certificate at each start; run on one controller at a time: %s", restart),
		Recovery: k0sRecovery(root),
	}
}

func talos(_, _ string) *Installer {
	return &Installer{
		Name: "Talos", Page: "docs/talos.md", RunsEtcd: true, NeedsBump: true, Mark: "/system/secrets/etcd", DataDir: "/var/lib/etcd",

		Log: advice.Command("talosctl logs etcd"),
		Members: advice.Hintf("to change etcd members, add or remove Talos control-plane nodes: %s, %s",
			advice.Command("talosctl etcd members"), advice.Command("talosctl reset")),
		Configure: advice.Prose("with Talos, set flags under cluster.etcd.extraArgs and so on in the machine configuration"),
		Renew:     advice.Hintf("Talos renews the certificate: run %s on one node at a time", advice.Command("talosctl reboot")),
	}
}

func openShift(_, _ string) *Installer {
	return &Installer{
		Name: "OpenShift", Page: "docs/openshift.md", RunsEtcd: true, Mark: "/etc/kubernetes/static-pod-resources/etcd-certs",
		DataDir: "/var/lib/etcd",

		Log:       advice.Command("oc logs -n openshift-etcd -l app=etcd -c etcd"),
		Members:   advice.Prose("OpenShift's etcd operator changes members when you replace a control-plane machine"),
		Configure: advice.Hintf("OpenShift's operators set the flags: %s", advice.Command("oc edit etcd/cluster")),
		Renew:     advice.Hintf("OpenShift's operators renew the certificate: %s", advice.Command("oc get clusteroperators")),
	}
}

// kubespray describes a Kubespray installation, where etcd is an ordinary systemd unit. It is based on roles/etcd of
// Kubespray. KubeKey uses the same files.
func kubespray(_, _ string) *Installer {
	const ssl = "/etc/ssl/etcd/ssl"
	return &Installer{
		Name: "Kubespray", Page: "docs/kubespray.md", Mark: ssl + "/ca.pem",
		Keep: []string{ssl + "/ca.pem", ssl + "/ca-key.pem"}, CAKey: ssl + "/ca-key.pem", Reissued: ssl + "/node-*.pem",

		Members: advice.Prose("Kubespray generates the member list (etcd_peer_addresses) and --etcd-servers (etcd_access_addresses) " +
			"from the etcd group in its inventory. Update that group too, and set etcd_member_name for each host"),
		Configure: advice.Prose("with Kubespray, put the setting in the inventory: etcd_quota_backend_bytes, etcd_extra_vars, " +
			"kube_kubeadm_apiserver_extra_args and so on"),
		Renew: advice.Hintf("with Kubespray: %s",
			advice.Command(`ansible-playbook cluster.yml --tags=etcd -e '{"force_etcd_cert_refresh":true}'`)),
	}
}
