package observe

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
)

// Fingerprints returns a hash of the public key of each CA in a file, or nil if the file is missing. Renewing a
// certificate does not change its fingerprint.
func Fingerprints(file string) []string { return fingerprints(readIfAny(file)) }

func fingerprints(data []byte) (all []string) {
	for _, cert := range textfile.Certificates(data) {
		sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
		all = append(all, hex.EncodeToString(sum[:6]))
	}
	return all
}

// readIfAny returns the content of a file, or nil.
func readIfAny(name string) []byte {
	data, _ := textfile.Read(name)
	return data
}

// invalidCertificates returns the host's certificates that are expired, not yet valid, or issued for other addresses.
func invalidCertificates(setup *etcdflags.Setup, e *recovery.Etcd) (all []recovery.Certificate) {
	check := func(c recovery.Certificate, data []byte, urls ...string) {
		if chain := textfile.Certificates(data); len(chain) > 0 {
			c.Fault, c.Expired = host.CertificateFault(chain[0], urls)
			if c.Fault != "" {
				all = append(all, c)
			}
		}
	}

	// If kubelet's kubeconfig has an embedded certificate, kubelet uses it at startup. Check that certificate instead of the
	// certificate file.
	if embedded := host.EmbeddedKubeletCertificate(); embedded != nil {
		check(recovery.Certificate{File: host.KubeletKubeconfig, OfKubelet: true}, embedded)
	} else {
		check(recovery.Certificate{File: host.KubeletCertificate, OfKubelet: true}, readIfAny(host.KubeletCertificate))
	}

	dir := host.CertificatesDir()
	check(recovery.Certificate{File: dir + "/apiserver.crt"}, readIfAny(dir+"/apiserver.crt"))

	checkFile := func(name string, urls ...string) {
		check(recovery.Certificate{File: name, OfEtcd: true}, readIfAny(name), urls...)
	}
	checkFile(dir + "/apiserver-etcd-client.crt")
	checkFile(setup.OnHost(setup.Value("cert-file")), e.ClientURLs...)
	checkFile(setup.OnHost(setup.Value("peer-cert-file")), e.PeerURLs...)

	return all
}
