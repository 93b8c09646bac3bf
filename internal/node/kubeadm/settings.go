package kubeadm

import (
	"cmp"
	"io/fs"
	"maps"
	"net"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/textfile"
)

const (
	// PKI is the default of [CertificatesDir].
	PKI = dir + "/pki"

	// KubeletSettings is the configuration that kubeadm writes for kubelet.
	KubeletSettings = staticpod.KubeletSettings
)

// signedWith maps each CA key to the certificates that kubeadm signs with it. ca.key also signs the certificates in the
// [Kubeconfigs].
var signedWith = map[string][]string{
	"ca.key":             {"apiserver", "apiserver-kubelet-client"},
	"front-proxy-ca.key": {"front-proxy-client"},
	"etcd/ca.key":        {"apiserver-etcd-client", "etcd/healthcheck-client", "etcd/peer", "etcd/server"},
}

// Kubeconfigs returns the paths of the kubeconfigs that kubeadm makes.
func Kubeconfigs() (files []string) {
	for _, name := range []string{"admin", "super-admin", "controller-manager", "scheduler", "kubelet"} {
		files = append(files, path.Join(dir, name+".conf"))
	}
	return files
}

// Certificates returns the paths of the certificates that kubeadm makes on a host, without the CAs.
func Certificates(host fs.FS) (files []string) {
	in := CertificatesDir(host)
	for _, ca := range slices.Sorted(maps.Keys(signedWith)) {
		for _, name := range signedWith[ca] {
			files = append(files, path.Join(in, name+".crt"))
		}
	}
	return files
}

// CertificatesDir returns kubeadm's certificatesDir on a host. It infers the directory from the certificate paths in
// kube-apiserver's manifest, or else in kubelet's configuration. Only if both fail does it use the directory of sa.key.
// That directory is less reliable, because sa.key may be stored elsewhere after a key rotation.
func CertificatesDir(host fs.FS) string {
	const client = "apiserver-kubelet-client.crt"
	dirOf := make(map[string]string)
	if p, err := staticpod.Read(host, staticpod.Find(host, "kube-apiserver")); err == nil {
		for _, name := range namedIn(p, []string{"kubelet-client-certificate", "service-account-signing-key-file"}) {
			dirOf[path.Base(name)] = path.Dir(name)
		}
	}

	var kubelet struct {
		Authentication struct{ X509 struct{ ClientCAFile string } }
	}
	data, _ := textfile.ReadFS(host, KubeletSettings[1:])
	_ = yaml.Unmarshal(data, &kubelet) // an invalid file is treated as empty
	ofKubelet := path.Dir(kubelet.Authentication.X509.ClientCAFile)
	if _, err := fs.Stat(host, path.Join(".", ofKubelet, client)); err != nil {
		ofKubelet = ""
	}

	return cmp.Or(dirOf[client], ofKubelet, dirOf["sa.key"], PKI)
}

// Endpoint returns the controlPlaneEndpoint of a ClusterConfiguration as HOST:PORT, or "" if it is not set. port is the
// default port.
func Endpoint(configuration, port string) (string, error) {
	var config struct{ ControlPlaneEndpoint string }
	if err := yaml.Unmarshal([]byte(configuration), &config); err != nil {
		return "", err
	}

	address := config.ControlPlaneEndpoint
	if _, _, err := net.SplitHostPort(address); err == nil || address == "" {
		return address, nil
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), port), nil
}

// Pods returns the names of the static pods that kubeadm writes on a control-plane node.
func Pods() []string {
	return []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"}
}
