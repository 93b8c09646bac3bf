package host

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
)

// KubeadmNode has the settings of a control-plane node, which kubeadm does not store in the cluster.
type KubeadmNode struct {
	Name     string
	Address  netip.Addr // zero: kubeadm takes that of the default route
	Port     uint16     // of kube-apiserver; 0: kubeadm's default
	Patches  string     // a directory, or ""
	Socket   string     // of the container runtime, as a path; "": kubeadm detects it
	Member   string     // name of its member of etcd; "": Name
	PeerURLs []string   // of that member; none: kubeadm's default. They need an Address.

	External *ExternalEtcd // the endpoints and the client certificate for an external etcd; nil: as in the cluster
}

// overwritingPhases are the phases of kubeadm init that replace objects of the cluster. show-join-command is included because it depends on them.
var overwritingPhases = []string{"upload-config", "bootstrap-token", "addon", "show-join-command"}

// kubeadmPeerPort is the port on which kubeadm lets etcd listen for its peers.
const kubeadmPeerPort = "2380"

// For returns the file for kubeadm init --config that makes a host a control-plane node of the cluster. With it, kubeadm keeps the data of etcd,
// changes no object but the Node, and writes a manifest with which etcd never bootstraps a new cluster.
func (c *KubeadmCluster) For(n KubeadmNode) (string, error) {
	guarded, err := GuardedByKubeadm(c.Configuration)
	if err != nil {
		return "", err
	}
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(guarded), &doc); err != nil {
		return "", fmt.Errorf("read kubeadm's configuration: %w", err)
	}
	root := doc.Content[0]
	if etcd := valueIn(root, "etcd", yaml.MappingNode); keyIn(etcd, "external") < 0 {
		err = n.setMember(root)
	} else {
		err = n.setExternal(valueIn(etcd, "external", yaml.MappingNode))
	}
	if err != nil {
		return "", err
	}
	if err := c.setEncryption(root, n.Patches); err != nil {
		return "", err
	}
	own, err := encodeKubeadm(c.initConfiguration(n, valueIn(root, "apiVersion", yaml.ScalarNode).Value))
	if err != nil {
		return "", err
	}
	cluster, err := encodeKubeadm(&doc)
	if err != nil {
		return "", err
	}
	documents := []string{own, cluster}
	if c.Kubelet != "" {
		documents = append(documents, c.Kubelet)
	}
	return strings.Join(documents, "---\n"), nil
}

// KubeadmSettings are the settings of a ClusterConfiguration that have to fit the host.
type KubeadmSettings struct {
	Endpoint string // the controlPlaneEndpoint, or ""
	DataDir  string // of a stacked etcd

	CertificatesDir string
	External        *ExternalEtcd // nil: etcd is stacked
}

// Settings returns the settings that have to fit the host.
func (c *KubeadmCluster) Settings() (KubeadmSettings, error) {
	var read struct {
		Endpoint        string `yaml:"controlPlaneEndpoint"`
		CertificatesDir string `yaml:"certificatesDir"`
		Etcd            struct {
			External *ExternalEtcd
			Local    struct {
				DataDir string `yaml:"dataDir"`
			}
		}
	}
	if err := yaml.Unmarshal([]byte(c.Configuration), &read); err != nil {
		return KubeadmSettings{}, fmt.Errorf("read kubeadm's configuration: %w", err)
	}
	return KubeadmSettings{
		Endpoint: read.Endpoint, DataDir: cmp.Or(read.Etcd.Local.DataDir, datadir.Default),
		CertificatesDir: cmp.Or(read.CertificatesDir, KubeadmPKI), External: read.Etcd.External,
	}, nil
}

func (c *KubeadmCluster) initConfiguration(n KubeadmNode, apiVersion string) map[string]any {
	settings, _ := c.Settings() // it was read before
	registration := kubeadm.Registration(n.Name, n.Socket, settings.DataDir)
	if c.Untainted { // or its workloads could have no node
		registration["taints"] = []string{}
	}
	endpoint := make(map[string]any)
	if n.Address.IsValid() {
		endpoint["advertiseAddress"] = n.Address.String()
	}
	if n.Port != 0 {
		endpoint["bindPort"] = n.Port
	}
	all := map[string]any{
		"apiVersion": apiVersion, "kind": "InitConfiguration", "nodeRegistration": registration, "localAPIEndpoint": endpoint, "skipPhases": overwritingPhases,
	}
	if n.Patches != "" {
		all["patches"] = map[string]string{"directory": n.Patches}
	}
	return all
}

// setMember gives etcd the name and the peer URLs of the member in a ClusterConfiguration. An argument is set if kubeadm would derive another value
// from the node, or if the configuration has one, which is that of an old host.
func (n KubeadmNode) setMember(root *yaml.Node) error {
	if len(n.PeerURLs) == 0 {
		return nil
	}
	if !n.Address.IsValid() {
		return errors.New("the peer URLs must contain the node's address")
	}
	at := func(port string) string { return "https://" + net.JoinHostPort(n.Address.String(), port) }
	name, usual := cmp.Or(n.Member, n.Name), at(kubeadmPeerPort)
	var cluster, listen []string
	for _, peer := range n.PeerURLs {
		u, err := url.Parse(peer)
		if err != nil || u.Scheme != "https" || u.Port() == "" {
			return fmt.Errorf("invalid peer URL %q: kubeadm requires https://HOST:PORT", peer)
		}
		cluster = append(cluster, name+"="+peer)
		if net.ParseIP(u.Hostname()) == nil { // etcd listens only on addresses
			peer = at(u.Port())
		}
		if !slices.Contains(listen, peer) {
			listen = append(listen, peer)
		}
	}
	arguments := etcdArguments(root)
	for _, a := range []struct{ name, value, derived string }{
		{"name", name, n.Name},
		{"initial-advertise-peer-urls", strings.Join(n.PeerURLs, ","), usual},
		{"listen-peer-urls", strings.Join(listen, ","), usual},
		{"initial-cluster", strings.Join(cluster, ","), n.Name + "=" + usual},
	} {
		if a.value != a.derived || hasArgument(arguments, a.name) {
			setArgument(arguments, a.name, a.value)
		}
	}
	for _, host := range etcdclient.Hosts(n.PeerURLs...) {
		if host != n.Address.String() && host != n.Name {
			names := valueIn(localEtcd(root), "peerCertSANs", yaml.SequenceNode)
			names.Content = append(names.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: host})
		}
	}
	return nil
}

func hasArgument(arguments *yaml.Node, name string) bool {
	if arguments.Kind == yaml.MappingNode {
		return keyIn(arguments, name) >= 0
	}
	return slices.ContainsFunc(arguments.Content, func(a *yaml.Node) bool { return valueIn(a, "name", yaml.ScalarNode).Value == name })
}
