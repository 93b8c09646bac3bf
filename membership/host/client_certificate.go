package host

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// ClientCertificate picks one of etcd's own certificates for use as a client certificate. It returns the first certificate that
// allows client authentication, and that etcd's CA for clients has signed. The server certificate comes first.
//
// If etcd needs a client certificate and none fits, the error names each file and its fault. A certificate that has expired or
// cannot be read is returned, because the connection explains those faults.
func ClientCertificate(setup *etcdflags.Setup) (cert, key string, _ error) {
	ca := fileOf(setup, "trusted-ca-file")

	var faults []string
	for _, prefix := range []string{"", "client-", "peer-", "peer-client-"} {
		file := fileOf(setup, prefix+"cert-file")
		if file == "" {
			continue
		}

		fault := clientFault(file, ca)
		if fault == "" {
			return file, fileOf(setup, prefix+"key-file"), nil
		}
		if !slices.Contains(faults, file+" "+fault) {
			faults = append(faults, file+" "+fault)
		}
	}

	if ca == "" || len(faults) == 0 {
		return "", "", nil
	}
	return "", "", fmt.Errorf("etcd requires a client certificate, and its own cannot be used: %s", strings.Join(faults, "; "))
}

// clientFault returns why an etcd that trusts caFile rejects certFile from a client, or "" if no reason is known.
func clientFault(certFile, caFile string) string {
	chain, err := etcdclient.CertificatesIn(certFile)
	if err != nil {
		return ""
	}
	if !etcdclient.IsForClients(chain[0]) {
		return "is not valid for client authentication"
	}

	cas, err := etcdclient.CertificatesIn(caFile)
	if err != nil {
		return ""
	}

	// Only the signatures are checked, because a full verification also rejects an expired certificate.
	isTrusted := func(cert *x509.Certificate) bool {
		return slices.ContainsFunc(cas, func(ca *x509.Certificate) bool { return cert.Equal(ca) || cert.CheckSignatureFrom(ca) == nil })
	}
	if !slices.ContainsFunc(chain, isTrusted) {
		return "is not signed by the CA for clients, " + caFile
	}
	return ""
}
