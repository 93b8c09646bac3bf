package host

import (
	"slices"

	"go.yaml.in/yaml/v3"
)

// ExternalEtcdHere returns kubeadm's etcd.external settings, adapted to this host. It returns nil if etcd runs on the
// control-plane nodes. If servers is not empty, it replaces the etcd endpoints in the settings.
//
// The settings that are stored in the cluster name the client certificate file of one particular host. If this host lacks
// that file, the result names this host's own client certificate instead.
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

	// Drop the httpEndpoints key, because it still names the old etcd hosts. Without this key, kubeadm uses the value of the
	// endpoints key instead.
	if i := keyIn(external, "httpEndpoints"); i >= 0 {
		external.Content = slices.Delete(external.Content, i, i+2)
	}
	return endpoints.Encode(n.External.Endpoints)
}
