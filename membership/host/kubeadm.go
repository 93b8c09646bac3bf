package host

import (
	"bytes"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
	"github.com/etcdha/etcdha/membership/apiserver"
)

// GuardedByKubeadm edits kubeadm's ClusterConfiguration, from which "kubeadm upgrade" regenerates etcd's manifest. With
// the edit, the regenerated manifest does not let etcd bootstrap a new cluster. Comments and the order of keys are
// preserved. With an external etcd, nothing changes.
//
// "kubeadm init" fails with the edited configuration, unless etcd already has data.
func GuardedByKubeadm(configuration string) (string, error) {
	return SetByKubeadm(configuration, "initial-cluster-state", "existing")
}

// SetByKubeadm sets an etcd flag in kubeadm's ClusterConfiguration, and returns the edited configuration. An empty value
// removes the flag. Comments and the order of keys are preserved. With an external etcd, nothing changes.
func SetByKubeadm(configuration, name, value string) (string, error) {
	set := func(text string, doc *yaml.Node) (hasChanged bool, _ error) {
		etcd, err := etcdSection(text, doc)
		return err == nil && keyIn(etcd, "external") < 0 && setArgument(etcdArguments(doc.Content[0]), name, value), err
	}

	var doc yaml.Node
	if changes, err := set(configuration, &doc); !changes {
		return configuration, err
	}

	changed, err := encodeKubeadm(&doc)
	if err != nil {
		return "", err
	}

	// Verify the edit: applying it a second time must change nothing.
	if again, err := set(changed, new(yaml.Node)); again || err != nil {
		return "", fail.WithHint(fail.Unsafef("etcdha cannot safely edit kubeadm's configuration in the cluster: edit it by hand"),
			"%s: set %s to %s in etcd.local.extraArgs", apiserver.EditKubeadmConfig, name, value)
	}
	return changed, nil
}

// encodeKubeadm encodes a YAML document with kubeadm's indentation.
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

func localEtcd(root *yaml.Node) *yaml.Node {
	return valueIn(valueIn(root, "etcd", yaml.MappingNode), "local", yaml.MappingNode)
}

// etcdArguments returns the node etcd.local.extraArgs of a ClusterConfiguration. The node is either a map or a list of
// name-value pairs.
func etcdArguments(root *yaml.Node) *yaml.Node { return extraArguments(root, localEtcd(root)) }

func extraArguments(root, program *yaml.Node) *yaml.Node {
	kind := yaml.SequenceNode
	if kubeadmversion.HasArgumentMaps(valueIn(root, "apiVersion", yaml.ScalarNode).Value) {
		kind = yaml.MappingNode
	}
	return valueIn(program, "extraArgs", kind)
}

func removeArgument(arguments *yaml.Node, name string) (hasChanged bool) {
	before := len(arguments.Content)
	if arguments.Kind != yaml.MappingNode {
		isIt := func(argument *yaml.Node) bool { return valueIn(argument, "name", yaml.ScalarNode).Value == name }
		arguments.Content = slices.DeleteFunc(arguments.Content, isIt)
	} else if i := keyIn(arguments, name); i >= 0 {
		arguments.Content = slices.Delete(arguments.Content, i, i+2)
	}
	return len(arguments.Content) < before
}

// setArgument sets a program's argument, and reports whether anything changed. An empty value removes the argument.
func setArgument(arguments *yaml.Node, name, value string) bool {
	if value == "" {
		return removeArgument(arguments, name)
	}
	if arguments.Kind == yaml.MappingNode {
		return setScalar(valueIn(arguments, name, yaml.ScalarNode), value)
	}

	found := false
	changed := false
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
	// Tag the value as a string, so that YAML does not read a value such as 100 as a number.
	n.Value = value
	n.Tag = "!!str"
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

// valueIn returns the value of a key in a mapping. If the key is missing, it adds an empty node of the given kind.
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
