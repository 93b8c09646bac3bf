// Package staticpod finds, reads and renders the manifests of pods that kubelet runs from files.
package staticpod

import (
	"maps"

	"sigs.k8s.io/yaml"
)

// Object is a Kubernetes API object. It is a map because the API's Go types would also marshal fields that are not set.
type Object = map[string]any

// Render returns the manifest of a pod in kube-system. The pod uses the host network and has the same priority as
// kubeadm's pods. spec holds the remaining fields of the pod spec. annotations may be nil.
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
