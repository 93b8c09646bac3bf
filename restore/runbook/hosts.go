package runbook

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
)

// hostsLost returns the recovery that restores the newest backup on new hosts. Their names and addresses are not known
// yet, so the steps begin by setting them as shell variables.
func (c *Cluster) hostsLost() Disaster {
	d := Disaster{
		Title: "All etcd hosts are lost, and you have new hosts",
		When: "These steps restore the newest backup on the first new host, with the changes that were captured after it. " +
			"The other hosts then join. " + ifDamaged + " Set BACKUP to the newest backup that etcdha snapshot list shows. " +
			"If there are several lineages, set LINEAGE to the heading above that backup. " +
			"Each host needs etcdha, and the store settings above. Set ADDRESS and FIRST to the address of the first host.",
	}

	firstAddress := "10.0.0.11"
	if strings.Contains(hostOf(c.Members[0]), ":") {
		firstAddress = "[fd00::11]"
	}

	first := []string{"ADDRESS=" + firstAddress, "MEMBER=$(hostname)", "PEER_URL=" + urlLike(c.Members[0].PeerURLs, "$ADDRESS", "2380")}
	if c.hasSeveralPeerURLs() {
		first = append(first, "ALONE=$MEMBER=$PEER_URL")
	}
	first = append(first, c.backupSetting(), c.lineageSetting())
	if c.Backup.Files {
		first = append(first, `etcdha restore files "$BACKUP" --apply`+c.storeFlags)
	}

	// kubeadm can rebuild the hosts only if etcd runs as a static pod on the control-plane nodes. kubeadm does not set up an
	// etcd that runs in any other way.
	if c.Kubernetes && c.Stacked && c.Etcd.Form == staticPod {
		if !c.Backup.Files || c.Backup.lacksKeys {
			d.When += " The backup does not include the cluster's keys. " +
				"First copy the old CAs, sa.key and sa.pub to the certificatesDir (by default " + kubeadm.PKI + ") of the first new host. " +
				"Also copy the encryption-at-rest configuration to its old path. " +
				"With new keys, nodes and service accounts are refused, and encrypted Secrets cannot be read."
		}

		d.Steps = []Step{
			{On: FirstNew, Commands: append(first, c.restore(newest))},
			{
				Note: "When the restore has succeeded, kubeadm writes certificates and manifests, including etcd's manifest. " +
					"kubeadm keeps etcd's data, and does not change any restored object. " +
					"Its settings come from the restored data, so the old controlPlaneEndpoint must point at this host.", On: FirstNew,
				Commands: []string{kubeadmConfig(text.Quote(c.DataDir)), "kubeadm init --config=kubeadm.yaml", "etcdha host annotate-node"},
			},
			{
				Note: "This prints the join command for the other hosts. With ssh, one line does both steps: " +
					string(advice.Nodes.Add(advice.NewHost)),
				On: FirstNew, Commands: []string{printJoin},
			},
			{
				Note: "Each join adds an etcd member. Add --apiserver-bind-port if the bindPort in kubeadm.yaml is not 6443. " +
					"Add --patches if that file has patches.", On: OtherNew,
				Commands: []string{"kubeadm join --control-plane ..."},
			},
		}
		return d
	}

	d.When += " Each host also needs etcd, and certificates from the same CA in " + kubeadm.PKI + "/etcd. " +
		"Use that path even if your certificatesDir is another directory, because the restore writes that path into " + c.Etcd.File + ". " +
		"If your certificates are elsewhere, copy them to " + kubeadm.PKI + "/etcd as ca.crt, server.crt, server.key, peer.crt and peer.key."
	if slices.ContainsFunc(c.Members, func(m membership.Listed) bool { return slices.Contains(c.APIServers, m.Name) }) {
		d.When += " The kube-apiservers on the lost hosts must be replaced too. " +
			"First install a manifest or unit and certificates for each new kube-apiserver."
	}

	restore := c.restore(newest, flag("render", c.Etcd.Form), "--out="+c.Etcd.File)
	firstURL := c.clientURL("$FIRST")
	d.Steps = []Step{
		{On: EveryAPIServer, Commands: stopAPIServer},
		{On: FirstNew, Commands: appendCopy(append(first, restore), c.startNew()...)},
		{On: EveryAPIServer, Commands: appendCopy([]string{"FIRST=" + firstAddress, rewireCommand(firstURL)}, startAPIServer...)},
		{On: OtherNew, Commands: []string{"FIRST=" + firstAddress, "etcdha member join --endpoints=" + firstURL}},
		{Note: "Continue when every kube-apiserver is ready.", On: EveryAPIServer,
			Commands: []string{"etcdha apiserver rewire --from-members --topology external --yes"}},
	}
	return d
}

// withService adds instructions for reinstalling the etcdha service to the introductory text of d. The instructions are not a
// step of their own, because they do not always apply: the etcdha service may be on a host that survived.
func (c *Cluster) withService(d Disaster) Disaster {
	line := "etcdha init"
	if len(c.valuesOf("STORE")) > 1 {
		line += ` --store="$STORE1"`
	}
	if len(c.Backup.Recipients) > 0 {
		line += " --recovery-key=FILE"
	}

	d.When += " If the etcdha service was lost too, " +
		"finish by running this on the first new host (replace OTHERS with the other hosts, comma separated): " + line + " --hosts=OTHERS"
	return d
}

// printJoin is a shell command that prints the "kubeadm join" command for a new control-plane node.
const printJoin = `kubeadm token create --print-join-command --certificate-key ` +
	`"$(kubeadm init phase upload-certs --upload-certs --config=kubeadm.yaml | tail -n 1)"`

// kubeadmConfig returns the command that writes kubeadm.yaml. The arguments must already be quoted for the shell.
func kubeadmConfig(arguments ...string) string {
	return "etcdha restore kubeadm-config " + strings.Join(arguments, " ") + " > kubeadm.yaml"
}

// startNew returns the commands that start a member whose unit or manifest was just written.
func (c *Cluster) startNew() []string {
	wait := waitCommand(" --endpoints=" + c.clientURL("$ADDRESS"))
	if c.Etcd.Form == staticPod { // kubelet starts etcd as soon as the manifest exists
		return []string{wait}
	}
	return appendCopy(c.Etcd.Start, wait)
}

// clientURL returns the client URL of a new member, quoted for the shell. New members use the same scheme and port as
// the old members.
func (c *Cluster) clientURL(host string) string {
	return `"` + urlLike(c.Members[0].ClientURLs, host, "2379") + `"`
}

// urlLike returns a URL for host with the scheme and port of urls[0]. The defaults are https and the given port.
func urlLike(urls []string, host, port string) string {
	scheme := "https"
	if len(urls) > 0 {
		if u, err := url.Parse(urls[0]); err == nil {
			scheme = u.Scheme
			port = cmp.Or(u.Port(), port)
		}
	}
	return scheme + "://" + host + ":" + port
}
