package host

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
	"github.com/etcdha/etcdha/internal/textfile"
)

// Paths of kubelet's files on a kubeadm node.
const (
	KubeletKubeconfig  = "/etc/kubernetes/kubelet.conf"
	KubeletSettings    = kubeadm.KubeletSettings
	KubeletCertificate = "/var/lib/kubelet/pki/kubelet-client-current.pem" // renewed by kubelet itself
)

// schedulerKubeconfig is the path of kube-scheduler's kubeconfig, which points to the kube-apiserver on the same host.
const schedulerKubeconfig = "/etc/kubernetes/scheduler.conf"

// ThisNode returns this host's settings as a control-plane node.
//
// The node's address and port are normally those of the kube-apiserver on this host. A new host has no kube-apiserver yet.
// For such a host, ThisNode takes them from apiEndpoints, which lists the endpoints of the cluster's kube-apiservers. In
// either case, if peerURLs is not empty, the node's address is the local address that peerURLs[0] points to.
func ThisNode(ctx context.Context, peerURLs []string, apiEndpoints []netip.AddrPort) (KubeadmNode, error) {
	name, err := NodeName()
	if err != nil {
		return KubeadmNode{}, err
	}
	own, err := Addresses()
	if err != nil {
		return KubeadmNode{}, err
	}

	n := KubeadmNode{Name: name, PeerURLs: peerURLs}
	if _, err := fs.Stat(Root, kubeadm.Patches[1:]); err == nil {
		n.Patches = kubeadm.Patches
	}

	endpoint, known := ownEndpoint()
	switch i := slices.IndexFunc(apiEndpoints, func(e netip.AddrPort) bool { return slices.Contains(own, e.Addr().String()) }); {
	case known:
		n.Address = endpoint.Addr()
		n.Port = endpoint.Port()
	case i >= 0:
		n.Address = apiEndpoints[i].Addr()
		n.Port = apiEndpoints[i].Port()
	case len(apiEndpoints) > 0:
		n.Port = apiEndpoints[0].Port()
	}

	if len(peerURLs) == 0 {
		return n, nil
	}
	i := slices.IndexFunc(own, func(address string) bool { return IsAt(ctx, peerURLs[0], []string{address}) })
	if i < 0 {
		return n, fail.WithHint(fail.Usagef("peer URL %s does not point to this host", peerURLs[0]), "this host's addresses are %s",
			strings.Join(own, ", "))
	}
	n.Address, err = netip.ParseAddr(own[i])
	return n, err
}

// NodeName returns this host's node name in Kubernetes. It reads the name from kubelet's certificate, even if that has
// expired, and falls back to the host name.
func NodeName() (string, error) {
	data, _ := textfile.ReadFS(Root, KubeletCertificate[1:])
	if chain := textfile.Certificates(data); len(chain) > 0 {
		return strings.TrimPrefix(chain[0].Subject.CommonName, "system:node:"), nil
	}

	hostname, err := os.Hostname()
	return strings.ToLower(hostname), err
}

// ownEndpoint returns the address and port of this host's kube-apiserver, even if its manifest is lost.
func ownEndpoint() (netip.AddrPort, bool) {
	if f := FindAPIServer(); f != nil {
		address, _ := f.Value("--advertise-address")
		port, _ := f.Value("--secure-port")
		if endpoint, err := netip.ParseAddrPort(net.JoinHostPort(address, port)); err == nil {
			return endpoint, true
		}
	}

	for _, c := range readKubeconfig(schedulerKubeconfig).Clusters {
		endpoint, err := netip.ParseAddrPort(strings.TrimPrefix(c.Cluster.Server, "https://"))
		if err == nil && !endpoint.Addr().IsLoopback() && IsLocal(c.Cluster.Server) {
			return endpoint, true
		}
	}
	return netip.AddrPort{}, false
}

// EmbeddedKubeletCertificate returns the PEM certificate embedded in [KubeletKubeconfig], or nil if the kubeconfig only
// names a file. An embedded certificate is never renewed automatically.
func EmbeddedKubeletCertificate() []byte {
	for _, u := range readKubeconfig(KubeletKubeconfig).Users {
		if len(u.User.Certificate) > 0 {
			return u.User.Certificate
		}
	}
	return nil
}

// kubeconfig has the fields of a kubeconfig that are used here.
type kubeconfig struct {
	Clusters []struct{ Cluster struct{ Server string } }
	Users    []struct {
		User struct {
			Certificate []byte `json:"client-certificate-data"`
		}
	}
}

// readKubeconfig parses a kubeconfig. The result is empty if the file cannot be read.
func readKubeconfig(name string) (config kubeconfig) {
	data, _ := textfile.ReadFS(Root, name[1:])
	if yaml.Unmarshal(data, &config) != nil {
		return kubeconfig{}
	}
	return config
}

// KubeadmWithoutCluster returns the minimal configuration with which kubeadm can write a kubeconfig on this host. It
// sets the Kubernetes version to the installed kubeadm's version, so that kubeadm does not look it up on the Internet.
func KubeadmWithoutCluster(ctx context.Context) (*KubeadmCluster, error) {
	printed, err := kubeadm.Version(ctx)
	if err != nil {
		return nil, err
	}
	installed, err := version.ParseSemantic(printed)
	if err != nil {
		return nil, fmt.Errorf("kubeadm version: %w", err)
	}

	const form = "apiVersion: %s\nkind: ClusterConfiguration\nkubernetesVersion: v%s\ncertificatesDir: %q\n"
	return &KubeadmCluster{Configuration: fmt.Sprintf(form, kubeadmversion.API(installed.Minor()), installed, CertificatesDir())}, nil
}

// CertificatesDir returns kubeadm's certificatesDir on this host.
func CertificatesDir() string { return kubeadm.CertificatesDir(Root) }

// AdminKubeconfig returns the path of kubeadm's kubeconfig for administrators, or "".
func AdminKubeconfig() string {
	for _, name := range kubeadmversion.AdminKubeconfigs {
		if _, err := fs.Stat(Root, name[1:]); err == nil {
			return name
		}
	}
	return ""
}
