// Package staticpod finds, reads and renders the manifests of pods that kubelet runs from files.
package staticpod

import (
	"maps"

	"sigs.k8s.io/yaml"
)

// Object is an object of the Kubernetes API. The types of the API would also write fields that are not set.
type Object = map[string]any

// Render returns the manifest of a pod in kube-system, which uses the network of its host and is as important as the
// pods of kubeadm. spec has the other fields. annotations may be nil.
func Render(name string, annotations, spec Object) ([]byte, error) {
	metadata := Object{"name": name, "namespace": "kube-system", "labels": Object{"component": name, "tier": "control-plane"}}
	if annotations != nil {
		metadata["annotations"] = annotations
	}
	all := Object{
		"hostNetwork":       true,
		"priorityClassName": "system-node-critical",
		"securityContext":   Object{"seccompProfile": Object{"type": "RuntimeDefault"}},
	}
	maps.Copy(all, spec)
	return yaml.Marshal(Object{"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": all})
}
