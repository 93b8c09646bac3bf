package host

import (
	"bytes"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/kubeadmversion"
)

// GuardedByKubeadm returns kubeadm's ClusterConfiguration with which kubeadm upgrade starts etcd so that it bootstraps no cluster. Comments
// and order stay. With an external etcd, nothing changes.
//
// kubeadm init for a new cluster fails with it, unless there are data already.
func GuardedByKubeadm(configuration string) (string, error) {
	var doc yaml.Node
	changes, err := guardKubeadm(configuration, &doc)
	if err != nil || !changes {
		return configuration, err
	}
	guarded, err := encodeKubeadm(&doc)
	if err != nil {
		return "", err
	}
	if again, err := guardKubeadm(guarded, new(yaml.Node)); again || err != nil {
		return "", fail.WithHint(fail.Unsafef("etcdha cannot safely edit kubeadm's configuration in the cluster: edit it by hand"),
			"kubectl -n kube-system edit configmap kubeadm-config: set initial-cluster-state to existing in etcd.local.extraArgs")
	}
	return guarded, nil
}

// encodeKubeadm returns a document with the indentation of kubeadm.
func encodeKubeadm(doc any) (string, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := encoder.Encode(doc); err != nil {
		return "", fmt.Errorf("write kubeadm's configuration: %w", err)
	}
	return out.String(), nil
}

// guardKubeadm reads a configuration into doc, and reports whether it has changed that.
func guardKubeadm(configuration string, doc *yaml.Node) (bool, error) {
	if err := yaml.Unmarshal([]byte(configuration), doc); err != nil {
		return false, fmt.Errorf("read kubeadm's configuration: %w", err)
	}
	if len(doc.Content) == 0 || doc.Content[0].Kind != yaml.MappingNode {
		return false, errors.New("kubeadm's configuration is not a YAML mapping")
	}
	root := doc.Content[0]
	if keyIn(valueIn(root, "etcd", yaml.MappingNode), "external") >= 0 {
		return false, nil
	}
	return setArgument(etcdArguments(root), "initial-cluster-state", "existing"), nil
}

func localEtcd(root *yaml.Node) *yaml.Node {
	return valueIn(valueIn(root, "etcd", yaml.MappingNode), "local", yaml.MappingNode)
}

// etcdArguments returns the extra arguments of etcd: a map, or a list of names and values.
func etcdArguments(root *yaml.Node) *yaml.Node { return extraArguments(root, localEtcd(root)) }

func extraArguments(root, program *yaml.Node) *yaml.Node {
	kind := yaml.SequenceNode
	if kubeadmversion.HasArgumentMaps(valueIn(root, "apiVersion", yaml.ScalarNode).Value) {
		kind = yaml.MappingNode
	}
	return valueIn(program, "extraArgs", kind)
}

// setArgument sets an argument of a program, and reports whether that changes anything.
func setArgument(arguments *yaml.Node, name, value string) bool {
	if arguments.Kind == yaml.MappingNode {
		return setScalar(valueIn(arguments, name, yaml.ScalarNode), value)
	}
	found, changed := false, false
	for _, argument := range arguments.Content {
		if valueIn(argument, "name", yaml.ScalarNode).Value == name {
			found = true
			changed = setScalar(valueIn(argument, "value", yaml.ScalarNode), value) || changed
		}
	}
	if found {
		return changed
	}
	argument := &yaml.Node{Kind: yaml.MappingNode}
	setScalar(valueIn(argument, "name", yaml.ScalarNode), name)
	setScalar(valueIn(argument, "value", yaml.ScalarNode), value)
	arguments.Content = append(arguments.Content, argument)
	return true
}

func setScalar(n *yaml.Node, value string) bool {
	changed := n.Value != value
	n.Value, n.Tag = value, "!!str" // also if it looks like a number
	return changed
}

// keyIn returns the index of a key in a mapping, or -1.
func keyIn(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// valueIn returns the value of a key in a mapping. It adds an empty one of this kind if there is none.
func valueIn(mapping *yaml.Node, key string, kind yaml.Kind) *yaml.Node {
	if i := keyIn(mapping, key); i >= 0 {
		if value := mapping.Content[i+1]; value.Tag == "!!null" && kind != yaml.ScalarNode {
			*value = yaml.Node{Kind: kind}
		}
		return mapping.Content[i+1]
	}
	value := &yaml.Node{Kind: kind}
	mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value)
	return value
}
