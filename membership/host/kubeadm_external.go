package host

import (
	"slices"

	"go.yaml.in/yaml/v3"
)

// ExternalEtcdHere returns kubeadm's etcd.external settings for this host, or nil if etcd is stacked. If servers is not
// empty, it replaces the endpoints.
//
// The stored settings name the client certificate of one old host. If this host lacks that file, it uses its own certificate.
func (s KubeadmSettings) ExternalEtcdHere(servers []string) *ExternalEtcd {
	if s.External == nil {
		return nil
	}

	local := *s.External
	if len(servers) > 0 {
		local.Endpoints = servers
	}

	if local.CertFile == "" || HasContent(local.CertFile) {
		return &local
	}
	if own, _ := OwnConnection(); own.Cert != "" {
		local.CertFile = own.Cert
		local.KeyFile = own.Key
	}
	return &local
}

// setExternal writes this node's endpoints and certificate into the YAML mapping etcd.external. Other keys are preserved.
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

	// Drop httpEndpoints, which still name the old hosts. kubeadm defaults them to the endpoints.
	if i := keyIn(external, "httpEndpoints"); i >= 0 {
		external.Content = slices.Delete(external.Content, i, i+2)
	}
	return endpoints.Encode(n.External.Endpoints)
}
