package audit

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/status"
)

// authorityFlags lists the flags that name CA files, such as the CAs for API clients, proxies, kubelets and etcd.
var authorityFlags = []string{"client-ca-file", "requestheader-client-ca-file", "etcd-cafile", "kubelet-certificate-authority",
	"root-ca-file", "cluster-signing-cert-file", "trusted-ca-file", "peer-trusted-ca-file"}

// Thresholds for the remaining validity of a CA. Replacing a CA takes weeks, because every client must first trust the new CA.
const (
	authorityWarning = 180 * day
	authorityDanger  = 30 * day
)

// readAuthorities reads the CA files of a component. root is the directory that the component sees as /.
func (c component) readAuthorities(f *files, root string) (found []credential) {
	var read []string
	for _, flag := range authorityFlags {
		file, ok := c.setting(flag)
		if !ok || slices.Contains(read, file) {
			continue
		}
		read = append(read, file)

		if data, err := f.read(root + file); err == nil {
			found = append(found, newAuthorities(file, data)...)
		}
	}

	return found
}

// newAuthorities returns all certificates in a file.
func newAuthorities(file string, data []byte) (found []credential) {
	for _, cert := range textfile.Certificates(data) {
		found = append(found, credential{file, cert})
	}
	return found
}

// issuers returns the CAs that a server has sent with its certificate.
func issuers(conn net.Conn) []*x509.Certificate {
	if secure, ok := conn.(*tls.Conn); ok {
		return secure.ConnectionState().PeerCertificates[1:]
	}
	return nil
}

// authorities returns all CAs that were found in files or in the certificate chains of servers.
func (o *observation) authorities() (all []credential) {
	for _, c := range o.components {
		all = append(all, c.authorities...)
	}
	for _, c := range o.clients {
		all = append(all, c.authorities...)
	}

	for _, s := range o.servers {
		for _, cert := range s.issuers {
			all = append(all, credential{"the certificate chain sent by the apiserver at " + s.label(), cert})
		}
	}
	for _, p := range o.etcdPorts {
		for _, cert := range p.issuers {
			all = append(all, credential{"the answer of " + p.member + " at " + p.url, cert})
		}
	}

	return all
}

// judgeAuthorities checks that no CA expires soon. It checks every copy of a CA, because one host may have an outdated
// copy. It also works without the Kubernetes API.
func judgeAuthorities(o *observation, r *Result) {
	remedy := advice.Prose("kubeadm certs renew does not renew CAs. Replace etcd's CA: docs/certificates.md#replace-etcds-ca\n" +
		"Replace another CA: https://kubernetes.io/docs/tasks/tls/manual-rotation-of-ca-certificates/")
	all := o.authorities()

	for _, a := range all {
		name := a.cert.Subject.CommonName
		expires := a.cert.NotAfter
		left := expires.Sub(o.at)
		replaced := func(b credential) bool {
			return b.file == a.file && b.cert.Subject.CommonName == name && b.cert.NotAfter.After(o.at)
		}

		switch {
		case left <= 0 && slices.ContainsFunc(all, replaced): // the file also has a valid replacement for the expired CA
		case left <= 0:
			r.down(remedy, "the CA %s in %s expired on %s: no certificate that it has signed is valid", name, a.file, status.Date(expires))
		case left <= authorityDanger:
			r.fail(remedy, "the CA %s in %s expires on %s, which invalidates every certificate that it has signed", name, a.file,
				status.Date(expires))
		case left <= authorityWarning:
			r.warn(remedy, "the CA %s in %s expires on %s, which invalidates every certificate that it has signed", name, a.file,
				status.Date(expires))
		}
	}

	var seen []string
	for _, c := range o.components {
		if len(c.authorities) > 0 {
			seen = append(seen, c.node)
		}
	}
	o.needsFiles(r, "the CAs", seen)
}
