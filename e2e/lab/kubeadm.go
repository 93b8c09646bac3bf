//go:build linux

package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// ignored skips kubeadm's checks that fail on a machine with cgroups v1, or without a kernel configuration file.
const ignored = " --ignore-preflight-errors=SystemVerification"

// Patches is a directory of each node with patches for kubeadm. They make readiness probes rare, which otherwise take much of the CPU
// of an idle node.
const Patches = "/etc/lab/patches"

// Kubeadm runs kubeadm with the lab's configuration. Cluster, Init and Join are YAML that is merged into that
// configuration: maps are merged, null removes a key, and any other value replaces the lab's. They have the form of v1beta4, which is
// converted for an older kubeadm.
type Kubeadm struct {
	NoEndpoint bool   // omit controlPlaneEndpoint, which is otherwise [Endpoint]
	Cluster    string // for the ClusterConfiguration
	Init       string // for the InitConfiguration
	Join       string // for the JoinConfiguration; if it is empty, a node joins with the line that kubeadm prints
}

type object = map[string]any

// InitCluster runs kubeadm init with /root/kubeadm-init.yaml, and waits until the node is Ready.
func (k Kubeadm) InitCluster(ctx context.Context, n *Node) error {
	config, err := k.initConfig(n.lab)
	if err != nil {
		return err
	}
	if err := n.WriteFile(ctx, "kubeadm-init.yaml", config); err != nil {
		return err
	}
	if _, err := n.Output(ctx, "kubeadm init --config kubeadm-init.yaml --upload-certs"+ignored); err != nil {
		return err
	}
	return waitUntilReady(ctx, n, n)
}

// ClusterConfiguration returns kubeadm's ClusterConfiguration for a lab.
func (k Kubeadm) ClusterConfiguration(l *Lab) (string, error) {
	base := object{"kubernetesVersion": l.images.version} // or kubeadm would ask the Internet
	if !k.NoEndpoint {
		base["controlPlaneEndpoint"] = Endpoint
	}
	return l.document(base, string(embedded("files/cluster.yaml")), k.Cluster)
}

func (k Kubeadm) initConfig(l *Lab) (string, error) {
	cluster, err := k.ClusterConfiguration(l)
	if err != nil {
		return "", err
	}
	components, err := render("files/components.yaml", l.version)
	if err != nil {
		return "", err
	}
	node, err := l.document(ofKind("InitConfiguration"), k.Init)
	return strings.Join([]string{node, cluster, string(components)}, "---\n"), err
}

// JoinControlPlane runs kubeadm join --control-plane on n with a token from via, and waits until n is Ready.
func (k Kubeadm) JoinControlPlane(ctx context.Context, n, via *Node) error {
	// Without the configuration, kubeadm omits the certificates of an external etcd.
	return k.join(ctx, n, via, `set -eo pipefail
		kubectl -n kube-system get configmap kubeadm-config -o jsonpath={.data.ClusterConfiguration} >/tmp/cluster.yaml
		key=$(kubeadm init phase upload-certs --upload-certs --config=/tmp/cluster.yaml | tail -n 1)
		kubeadm token create --print-join-command --certificate-key "$key"`)
}

// JoinWorker runs kubeadm join on n with a token from via, and waits until n is Ready.
func (k Kubeadm) JoinWorker(ctx context.Context, n, via *Node) error {
	return k.join(ctx, n, via, "kubeadm token create --print-join-command")
}

func (k Kubeadm) join(ctx context.Context, n, via *Node, printLine string) error {
	line, err := via.Output(ctx, printLine)
	if err != nil {
		return err
	}

	line = strings.TrimSpace(line) + " --patches=" + Patches
	if k.Join != "" {
		config, err := k.joinConfig(n.lab, strings.Fields(line))
		if err != nil {
			return err
		}
		if err := n.WriteFile(ctx, "kubeadm-join.yaml", config); err != nil {
			return err
		}
		line = "kubeadm join --config kubeadm-join.yaml"
	}

	if _, err := n.Output(ctx, line+ignored); err != nil {
		return err
	}
	return waitUntilReady(ctx, n, via)
}

// joinConfig turns the line that kubeadm prints into a configuration.
func (k Kubeadm) joinConfig(l *Lab, line []string) (string, error) {
	after := func(word string) string { return line[slices.Index(line, word)+1] }
	config := ofKind("JoinConfiguration")
	config["discovery"] = object{"bootstrapToken": object{
		"apiServerEndpoint": after("join"),
		"token":             after("--token"),
		"caCertHashes":      []string{after("--discovery-token-ca-cert-hash")},
	}}
	if !slices.Contains(line, "--control-plane") {
		return l.document(config, k.Join, "controlPlane: null")
	}
	config["controlPlane"] = object{"certificateKey": after("--certificate-key")}
	return l.document(config, k.Join)
}

func waitUntilReady(ctx context.Context, n, via *Node) error {
	return poll(ctx, func() error {
		_, err := via.Output(ctx, "kubectl wait --for=condition=Ready --timeout=60s node/"+n.Name)
		return err
	})
}

func ofKind(kind string) object {
	return object{"kind": kind, "patches": object{"directory": Patches}}
}

// document merges patches into base, and returns it as YAML.
func (l *Lab) document(base object, patches ...string) (string, error) {
	for _, text := range patches {
		var patch object
		if err := yaml.Unmarshal([]byte(text), &patch); err != nil {
			return "", fmt.Errorf("configuration of kubeadm: %w", err)
		}
		merge(base, patch)
	}
	l.version.convert(base)
	text, err := yaml.Marshal(base)
	return string(text), err
}

func merge(base, patch object) {
	for key, value := range patch {
		from, fromMap := value.(object)
		into, intoMap := base[key].(object)
		switch {
		case value == nil:
			delete(base, key)
		case fromMap && intoMap:
			merge(into, from)
		default:
			base[key] = value
		}
	}
}
