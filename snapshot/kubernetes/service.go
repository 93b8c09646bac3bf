package kubernetes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// cleanService removes the addresses and node ports that kube-apiserver has allocated. It keeps values that a client
// chose, because load balancers and kubelets depend on them. Such values are recognized by having a field manager.
func cleanService(spec map[string]any, managers []metav1.ManagedFieldsEntry) {
	isChosen := func(path ...string) bool {
		return slices.ContainsFunc(managers, func(m metav1.ManagedFieldsEntry) bool { return managesInSpec(m, path) })
	}

	if spec["clusterIP"] != "None" && !isChosen("f:clusterIPs") {
		delete(spec, "clusterIPs")
		if !isChosen("f:clusterIP") {
			delete(spec, "clusterIP")
		}
	}

	if !isChosen("f:healthCheckNodePort") {
		delete(spec, "healthCheckNodePort")
	}

	ports, _ := spec["ports"].([]any)
	for _, item := range ports {
		port, _ := item.(map[string]any)
		protocol, _ := port["protocol"].(string)
		key := fmt.Sprintf(`k:{"port":%v,"protocol":%q}`, port["port"], cmp.Or(protocol, "TCP"))
		if !isChosen("f:ports", key, "f:nodePort") {
			delete(port, "nodePort")
		}
	}
}

// removeImmutable removes a Service's immutable fields, even if a client chose them, so that the Service can replace an
// existing Service.
func removeImmutable(service *object) {
	spec, _ := service.Object["spec"].(map[string]any)
	delete(spec, "healthCheckNodePort")
	if spec["clusterIP"] != "None" {
		delete(spec, "clusterIP")
		delete(spec, "clusterIPs")
	}
}

// managesInSpec reports whether m manages the field at the given path below spec. The path uses the notation of
// [metav1.FieldsV1].
func managesInSpec(m metav1.ManagedFieldsEntry, path []string) bool {
	var fields struct {
		Spec map[string]any `json:"f:spec"`
	}
	raw, err := json.Marshal(m.FieldsV1)
	if err != nil || json.Unmarshal(raw, &fields) != nil {
		return false
	}

	_, found, _ := unstructured.NestedFieldNoCopy(fields.Spec, path...)
	return found
}
