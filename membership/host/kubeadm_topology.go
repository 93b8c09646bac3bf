package host

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/internal/node/datadir"
)

// ExternalEtcd is the section etcd.external of kubeadm's ClusterConfiguration. Its files are host paths.
type ExternalEtcd struct {
	CAFile    string   `yaml:"caFile"`
	CertFile  string   `yaml:"certFile"`
	Endpoints []string `yaml:"endpoints"`
	KeyFile   string   `yaml:"keyFile"`
}

// ExternalByKubeadm returns kubeadm's ClusterConfiguration with etcd.external in place of etcd.local. If it has an external etcd
// already, nothing changes.
func ExternalByKubeadm(configuration string, external ExternalEtcd) (string, error) {
	var doc yaml.Node
	etcd, err := etcdSection(configuration, &doc)
	if err != nil || keyIn(etcd, "external") >= 0 {
		return configuration, err
	}

	*etcd = yaml.Node{Kind: yaml.MappingNode}
	if err := valueIn(etcd, "external", yaml.MappingNode).Encode(external); err != nil {
		return "", err
	}
	return encodeKubeadm(&doc)
}

// StackedByKubeadm returns kubeadm's ClusterConfiguration with etcd.local in place of etcd.external. Each of flags has
// the form --NAME=VALUE. The local etcd cannot bootstrap a new cluster; see [GuardedByKubeadm]. If etcd is already
// stacked, nothing changes.
func StackedByKubeadm(configuration string, flags []string) (string, error) {
	var doc yaml.Node
	etcd, err := etcdSection(configuration, &doc)
	if err != nil || keyIn(etcd, "external") < 0 {
		return configuration, err
	}

	*etcd = yaml.Node{Kind: yaml.MappingNode}
	root := doc.Content[0]
	setScalar(valueIn(localEtcd(root), "dataDir", yaml.ScalarNode), datadir.Default)

	arguments := etcdArguments(root)
	for _, flag := range flags {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		setArgument(arguments, name, value)
	}
	setArgument(arguments, "initial-cluster-state", "existing")

	return encodeKubeadm(&doc)
}

// etcdSection reads a configuration into doc, and returns its section for etcd.
func etcdSection(configuration string, doc *yaml.Node) (*yaml.Node, error) {
	if err := yaml.Unmarshal([]byte(configuration), doc); err != nil {
		return nil, fmt.Errorf("read kubeadm's configuration: %w", err)
	}
	if len(doc.Content) == 0 || doc.Content[0].Kind != yaml.MappingNode {
		return nil, errors.New("kubeadm's configuration is not a YAML mapping")
	}
	return valueIn(doc.Content[0], "etcd", yaml.MappingNode), nil
}
