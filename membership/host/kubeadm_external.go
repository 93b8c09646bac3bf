package host

import (
	"slices"

	"go.yaml.in/yaml/v3"
)

// ExternalEtcdHere returns etcd.external for this host, or nil if etcd is stacked. servers, if there are any, replace its endpoints.
// The cluster stores the client certificate of one old host. If this host lacks it, the certificate of its own connection is used.
func (s KubeadmSettings) ExternalEtcdHere(servers []string) *ExternalEtcd {
	if s.External == nil {
		return nil
	}
	here := *s.External
	if len(servers) > 0 {
		here.Endpoints = servers
	}
	if here.CertFile == "" || HasContent(here.CertFile) {
		return &here
	}
	if own, _ := OwnConnection(); own.Cert != "" {
		here.CertFile, here.KeyFile = own.Cert, own.Key
	}
	return &here
}

// setExternal gives the mapping etcd.external the values of this node. Its other keys stay.
func (n KubeadmNode) setExternal(external *yaml.Node) error {
	if n.External == nil {
		return nil
	}
	if n.External.CertFile != "" {
		setScalar(valueIn(external, "certFile", yaml.ScalarNode), n.External.CertFile)
		setScalar(valueIn(external, "keyFile", yaml.ScalarNode), n.External.KeyFile)
	}
	var before []string
	endpoints := valueIn(external, "endpoints", yaml.SequenceNode)
	if err := endpoints.Decode(&before); err != nil || slices.Equal(before, n.External.Endpoints) {
		return err
	}
	if i := keyIn(external, "httpEndpoints"); i >= 0 { // they are on the old hosts, too, and default to the endpoints
		external.Content = slices.Delete(external.Content, i, i+2)
	}
	return endpoints.Encode(n.External.Endpoints)
}
