package kubernetes

import (
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// conversions maps a kind to the function that converts its fields from an alpha or beta version to the stable version.
// The functions mirror the conversions in pkg/apis of Kubernetes. For all other kinds, only the apiVersion differs.
var conversions = map[string]func(*object){
	"DaemonSet":                  func(o *object) { remove(o, "spec", "templateGeneration") },
	"Deployment":                 func(o *object) { remove(o, "spec", "rollbackTo") },
	"EndpointSlice":              convertEndpointSlice,
	"Ingress":                    convertIngress,
	"PodDisruptionBudget":        convertDisruptionBudget,
	"PriorityLevelConfiguration": convertPriorityLevel,
	"ResourceClaim":              convertDeviceRequests,
	"ResourceClaimTemplate":      convertDeviceRequests,
}

// objectsAt returns the JSON objects found at a field path. If the path leads through a list, it follows every element.
func objectsAt(value any, path ...string) (found []map[string]any) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			found = append(found, objectsAt(element, path...)...)
		}
	case map[string]any:
		if len(path) == 0 {
			return []map[string]any{value}
		}
		return objectsAt(value[path[0]], path[1:]...)
	}
	return found
}

func rename(fields map[string]any, from, to string) {
	if value, ok := fields[from]; ok {
		delete(fields, from)
		fields[to] = value
	}
}

func convertEndpointSlice(o *object) {
	for _, endpoint := range objectsAt(o.Object, "endpoints") {
		if zone, ok, _ := unstructured.NestedString(endpoint, "topology", "topology.kubernetes.io/zone"); ok {
			endpoint["zone"] = zone
		}
		delete(endpoint, "topology")
	}
}

func convertIngress(o *object) {
	for _, spec := range objectsAt(o.Object, "spec") {
		rename(spec, "backend", "defaultBackend")
	}

	for _, path := range objectsAt(o.Object, "spec", "rules", "http", "paths") {
		if path["pathType"] == nil {
			path["pathType"] = "ImplementationSpecific"
		}
	}

	backends := objectsAt(o.Object, "spec", "rules", "http", "paths", "backend")
	backends = append(backends, objectsAt(o.Object, "spec", "defaultBackend")...)
	for _, backend := range backends {
		port := map[string]any{"number": backend["servicePort"]}
		if _, ok := backend["servicePort"].(string); ok {
			rename(port, "number", "name")
		}
		if name, ok := backend["serviceName"]; ok {
			backend["service"] = map[string]any{"name": name, "port": port}
		}

		delete(backend, "serviceName")
		delete(backend, "servicePort")
	}
}

// convertDisruptionBudget preserves the meaning of an empty selector, which matches no Pods in v1beta1, but all Pods in v1.
func convertDisruptionBudget(o *object) {
	match := func(operator string) map[string]any {
		return map[string]any{
			"matchExpressions": []any{map[string]any{"key": "pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match", "operator": operator}},
		}
	}

	for _, spec := range objectsAt(o.Object, "spec") {
		switch selector, ok := spec["selector"].(map[string]any); {
		case ok && len(selector) == 0:
			spec["selector"] = match("Exists")
		case reflect.DeepEqual(selector, match("DoesNotExist")):
			spec["selector"] = map[string]any{}
		}
	}
}

func convertPriorityLevel(o *object) {
	const zero = "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares"
	for _, limited := range objectsAt(o.Object, "spec", "limited") {
		rename(limited, "assuredConcurrencyShares", "nominalConcurrencyShares")
	}
	remove(o, "metadata", "annotations", zero)
}

// convertDeviceRequests moves the parameters of each v1beta1 device request into the nested field named "exactly".
func convertDeviceRequests(o *object) {
	requests := objectsAt(o.Object, "spec", "devices", "requests")
	requests = append(requests, objectsAt(o.Object, "spec", "spec", "devices", "requests")...)

	for _, request := range requests {
		exactly := make(map[string]any)
		for name := range request {
			if name != "name" && name != "exactly" && name != "firstAvailable" {
				exactly[name] = request[name]
				delete(request, name)
			}
		}
		if len(exactly) > 0 {
			request["exactly"] = exactly
		}
	}
}
