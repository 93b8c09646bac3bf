package audit

import (
	"crypto/x509"
	"path"
	"slices"
	"strings"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/textfile"
)

// credential is a client or CA certificate, together with the file that contains it.
type credential struct {
	file string
	cert *x509.Certificate
}

// credentialFlags lists the flags for the client certificates that an apiserver presents to etcd, kubelets and
// extension apiservers.
var credentialFlags = []string{"etcd-certfile", "kubelet-client-certificate", "proxy-client-cert-file"}

// credential reads a client certificate from a file. root is the directory that the client process sees as /.
func (f *files) credential(root, file string) (credential, bool) {
	data, err := f.read(root + file)
	if err != nil {
		return credential{}, false
	}
	return newCredential(file, data)
}

func newCredential(file string, data []byte) (credential, bool) {
	chain := textfile.Certificates(data)
	if len(chain) == 0 {
		return credential{}, false
	}
	return credential{file, chain[0]}, true
}

// credentialIn returns the client certificate that a kubeconfig embeds or refers to.
func (f *files) credentialIn(config *clientcmdapi.Config, root, file string) (credential, bool) {
	current := config.Contexts[config.CurrentContext]
	if current == nil || config.AuthInfos[current.AuthInfo] == nil {
		return credential{}, false
	}

	user := config.AuthInfos[current.AuthInfo]
	if len(user.ClientCertificateData) > 0 {
		return newCredential(file, user.ClientCertificateData)
	}
	return f.credential(root, user.ClientCertificate)
}

// judgeCredentials checks that no client certificate expires soon. It also works without the Kubernetes API, which may
// be down because a certificate has expired.
func judgeCredentials(o *observation, r *Result) {
	var seen []string
	judge := func(owner, host string, c credential) {
		renew := advice.Commandf("kubeadm certs renew %s", strings.TrimSuffix(path.Base(c.file), ".crt"))
		remedy := advice.Hintf("%s, or renew it with your CA; then restart %s", renew, owner)
		isOfInstaller := o.installer != nil && o.installer.Reissues(c.file)
		if isOfInstaller || strings.Contains(path.Base(c.file), "etcd") {
			remedy = o.renewalOfEtcd(c.cert)
		}
		if owner == kubeletName {
			remedy = advice.Hintf("find out why kubelet has not renewed this certificate: %s", advice.Command("journalctl -u kubelet"))
		}

		judgeExpiry(o, r, host, c.cert, "the client certificate of "+owner+" on "+host+", "+c.file+",", remedy)
		seen = append(seen, host)
	}

	for _, c := range o.components {
		for _, own := range c.credentials {
			judge(c.name, c.node, own)
		}
	}

	for _, c := range o.clients {
		switch {
		case c.credential.cert == nil:
		case c.name == yourKubectl: // the user's kubeconfig can be on any host
			judgeExpiry(o, r, yourKubectl, c.credential.cert, "the client certificate of "+c.name+", "+c.file+",",
				advice.Hintf("%s, or issue a certificate with your CA; then replace %s",
					advice.Command("kubeadm certs renew admin.conf && etcdha host restart clients"), c.file))
		default:
			judge(c.name, c.node, c.credential)
		}
	}

	o.needsFiles(r, "the client certificates", seen)
}

// needsFiles marks the check as not checked unless files were read on every control-plane host. seen lists the hosts
// whose files were read.
func (o *observation) needsFiles(r *Result, what string, seen []string) {
	o.lacks(r, kubernetes) // without the API, the list of hosts may be incomplete

	missing := slices.DeleteFunc(o.controlPlaneHosts(), func(host string) bool { return slices.Contains(seen, host) })
	switch {
	case len(missing) > 0:
		r.needs("%s on %s: run etcdha there, as root", what, strings.Join(missing, ", "))
	case len(seen) == 0:
		r.needs("%s of the components: run etcdha on their hosts, as root", what)
	}
}
