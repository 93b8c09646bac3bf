package objects

import "strings"

// builtInTypes maps resource names to built-in types, whose etcd keys do not include the group. It covers the types
// that Kubernetes 1.22 to 1.37 store, including alpha types, and types left over from older versions.
var builtInTypes = byResource(map[string]string{
	"": "configmaps endpoints events limitranges namespaces nodes persistentvolumeclaims persistentvolumes pods podtemplates " +
		"replicationcontrollers resourcequotas secrets serviceaccounts services",
	"admissionregistration.k8s.io": "mutatingadmissionpolicies mutatingadmissionpolicybindings mutatingwebhookconfigurations " +
		"validatingadmissionpolicies validatingadmissionpolicybindings validatingwebhookconfigurations",
	"apps":                         "controllerrevisions daemonsets deployments replicasets statefulsets",
	"autoscaling":                  "horizontalpodautoscalers",
	"auditregistration.k8s.io":     "auditsinks",
	"batch":                        "cronjobs jobs",
	"certificates.k8s.io":          "certificatesigningrequests clustertrustbundles podcertificaterequests",
	"coordination.k8s.io":          "leasecandidates leases",
	"discovery.k8s.io":             "endpointslices",
	"flowcontrol.apiserver.k8s.io": "flowschemas prioritylevelconfigurations",
	"internal.apiserver.k8s.io":    "storageversions",
	"lifecycle.k8s.io":             "evictionrequests evictions",
	"networking.k8s.io":            "clustercidrs ingressclasses ingresses ipaddresses networkpolicies servicecidrs",
	"node.k8s.io":                  "runtimeclasses",
	"policy":                       "poddisruptionbudgets podsecuritypolicies",
	"rbac.authorization.k8s.io":    "clusterrolebindings clusterroles rolebindings roles",
	"resource.k8s.io": "deviceclasses devicetaintrules podschedulingcontexts resourceclaimparameters resourceclaims " +
		"resourceclaimtemplates resourceclasses resourceclassparameters resourcepoolstatusrequests resourceslices",
	"scheduling.k8s.io":       "compositepodgroups podgroups priorityclasses workloads",
	"settings.k8s.io":         "podpresets",
	"storage.k8s.io":          "csidrivers csinodes csistoragecapacities storageclasses volumeattachments volumeattributesclasses",
	"storagemigration.k8s.io": "storageversionmigrations",
})

func byResource(groups map[string]string) map[string]Type {
	types := make(map[string]Type)
	for group, resources := range groups {
		for resource := range strings.FieldsSeq(resources) {
			types[resource] = Type{Group: group, Resource: resource}
		}
	}
	return types
}

// storedAs maps a name used in etcd keys to the resource name, for types where the two differ
// (pkg/kubeapiserver/default_storage_factory_builder.go of Kubernetes).
var storedAs = map[string]string{
	"controllers":        "replicationcontrollers",
	"ingress":            "ingresses",
	"minions":            "nodes",
	"podsecuritypolicy":  "podsecuritypolicies",
	"services/endpoints": "endpoints",
	"services/specs":     "services",
}

// internalKeys holds the first path element of the keys that the Kubernetes API does not serve. These keys track the
// allocated addresses and ports, and the running apiservers.
var internalKeys = map[string]bool{"masterleases": true, "peerserverleases": true, "ranges": true}

// builtIn returns the type whose keys begin with name. ok is false for an internal record.
func builtIn(name string) (t Type, ok bool) {
	if internalKeys[name] {
		return Type{}, false
	}

	if resource, ok := storedAs[name]; ok {
		name = resource
	}
	if t, ok := builtInTypes[name]; ok {
		return t, true
	}
	return Type{Resource: name}, name != "" && !strings.Contains(name, "/")
}

// shortNames maps kubectl's short names of types to the full names.
var shortNames = map[string]string{
	"cj": "cronjobs", "cm": "configmaps", "crd": "customresourcedefinitions", "crds": "customresourcedefinitions",
	"csr": "certificatesigningrequests", "deploy": "deployments", "ds": "daemonsets", "ep": "endpoints", "ev": "events",
	"hpa": "horizontalpodautoscalers", "ing": "ingresses", "ip": "ipaddresses", "limits": "limitranges",
	"netpol": "networkpolicies", "no": "nodes", "ns": "namespaces", "pc": "priorityclasses", "pdb": "poddisruptionbudgets",
	"po": "pods", "pv": "persistentvolumes", "pvc": "persistentvolumeclaims", "quota": "resourcequotas",
	"rc": "replicationcontrollers", "rs": "replicasets", "sa": "serviceaccounts", "sc": "storageclasses",
	"sts": "statefulsets", "svc": "services", "vac": "volumeattributesclasses",
}
