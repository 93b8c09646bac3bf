package provision

import (
	"crypto/x509"
	"path/filepath"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// A ServiceClient is a client certificate that the etcdha service uses, and that a copy of the service does not get with its secrets.
type ServiceClient struct {
	CertFile, KeyFile string
	Chain             []byte // in PEM

	// HasSubstitute means that a service without the certificate uses a certificate of its host's member, which etcd accepts.
	HasSubstitute bool
}

// ownClients returns the service's client certificates. It omits a certificate that the host's other programs connect with, because
// each host has its own.
func (s Service) ownClients(own etcdclient.Config) (all []ServiceClient) {
	ownChain, _ := publicPart(own.Cert) // the host may have no such certificate
	ownCAs, _ := publicPart(own.CACert)
	isAccepted := len(ownChain) > 0 && verify(ownChain, ownCAs, x509.ExtKeyUsageClientAuth) == nil

	for _, c := range s.Clients {
		chain, _ := publicPart(c.Cert) // the service reports an unreadable file when it runs
		isSecret := isBelow(c.Cert, filepath.Dir(s.Config))
		if len(chain) == 0 || isSecret || c.Cert == own.Cert {
			continue
		}

		hasSubstitute := isAccepted && host.IsSubstitute(own, c)
		all = append(all, ServiceClient{CertFile: c.Cert, KeyFile: c.Key, Chain: chain, HasSubstitute: hasSubstitute})
	}
	return all
}

// addServiceClients adds [Model.ServiceClients] to the certificates of a new member. It skips the certificates for other clusters.
// own and others are as for [Model.MemberWith].
func (m *Member) addServiceClients(model *Model, own, others []string) {
	cas := model.Public["trusted-ca-file"]
	caFile := etcdflags.Setting(model.Flags, "trusted-ca-file", "")

	for _, client := range model.ServiceClients {
		isListed := slices.ContainsFunc(m.Certificates, func(c Certificate) bool { return c.CertFile == client.CertFile })
		if isListed || len(cas) == 0 || verify(client.Chain, cas, x509.ExtKeyUsageClientAuth) != nil {
			continue
		}

		// The common name stays, because etcd may take it for the name of a user.
		m.Certificates = append(m.Certificates, Certificate{
			CertFile: client.CertFile, KeyFile: client.KeyFile, Like: client.Chain, CAs: cas, CAFile: caFile,
			Own: own, Others: others, KeepsName: true, IsOptional: client.HasSubstitute, IsOfClient: true,
		})
	}
}
