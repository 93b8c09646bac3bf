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

// KubeadmNode holds the settings that are specific to one control-plane node. kubeadm does not store them in the cluster.
type KubeadmNode struct {
	Name    string
	Address netip.Addr // if zero, kubeadm uses the address of the default route
	Port    uint16     // kube-apiserver's port, or 0 for kubeadm's default
	Patches string     // directory of kubeadm patches, or ""
	Socket  string     // path of the container runtime's socket; kubeadm detects it if ""
	Member  string     // name of the node's etcd member; defaults to Name

	// PeerURLs are the peer URLs of the node's etcd member. They may be left empty if the member uses kubeadm's default URL.
	// If PeerURLs is set, Address must be set too.
	PeerURLs []string

	// External has the endpoints and the client certificate for an external etcd. If nil, the cluster's settings are used.
	External *ExternalEtcd
}

// overwritingPhases lists the phases that "kubeadm init" must skip, because they would overwrite objects in the cluster. The
// exception is show-join-command: it overwrites nothing, but must be skipped too because it depends on the other phases.
var overwritingPhases = []string{"upload-config", "bootstrap-token", "addon", "show-join-command"}

// kubeadmPeerPort is the port on which kubeadm lets etcd listen for its peers.
const kubeadmPeerPort = "2380"

// For returns a configuration for "kubeadm init --config" that makes a host a control-plane node of the cluster. With
// this configuration, kubeadm keeps etcd's data and changes no Kubernetes object except the Node. The etcd manifest
// that kubeadm writes never lets etcd bootstrap a new cluster.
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

// KubeadmSettings holds the settings of a ClusterConfiguration that must match the host.
type KubeadmSettings struct {
	Endpoint string // the controlPlaneEndpoint, or ""
	DataDir  string // data directory of a stacked etcd

	CertificatesDir string
	External        *ExternalEtcd // nil if etcd is stacked
}

// Settings parses the [KubeadmSettings] from the cluster's configuration.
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
	settings, _ := c.Settings() // the caller has already parsed this YAML
	registration := kubeadm.Registration(n.Name, n.Socket, settings.DataDir)
	// If the cluster's control-plane nodes have no taint, do not taint this node either. The workloads could otherwise be
	// left without a node to run on.
	if c.Untainted {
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
		"apiVersion":       apiVersion,
		"kind":             "InitConfiguration",
		"nodeRegistration": registration,
		"localAPIEndpoint": endpoint,
		"skipPhases":       overwritingPhases,
	}
	if n.Patches != "" {
		all["patches"] = map[string]string{"directory": n.Patches}
	}
	return all
}

// setMember writes the name and peer URLs of the node's etcd member into a ClusterConfiguration, as extra arguments for etcd.
// It writes an argument in only two cases: kubeadm's default for this node would be wrong, or the configuration already has
// the argument, which may hold the value of an old host.
func (n KubeadmNode) setMember(root *yaml.Node) error {
	if len(n.PeerURLs) == 0 {
		return nil
	}
	if !n.Address.IsValid() {
		return errors.New("the peer URLs must contain the node's address")
	}

	at := func(port string) string { return "https://" + net.JoinHostPort(n.Address.String(), port) }
	name := cmp.Or(n.Member, n.Name)
	usual := at(kubeadmPeerPort)

	var cluster, listen []string
	for _, peer := range n.PeerURLs {
		u, err := url.Parse(peer)
		if err != nil || u.Scheme != "https" || u.Port() == "" {
			return fmt.Errorf("invalid peer URL %q: kubeadm requires https://HOST:PORT", peer)
		}

		cluster = append(cluster, name+"="+peer)
		if net.ParseIP(u.Hostname()) == nil { // etcd cannot listen on a DNS name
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
