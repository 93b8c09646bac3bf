package kubernetes

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcdha/etcdha/snapshot/objects"
)

// recreatedTypes lists the types whose objects are status reports or temporary requests. The component that created
// such an object recreates it.
var recreatedTypes = []string{
	"certificatesigningrequests.certificates.k8s.io", "csinodes.storage.k8s.io", "csistoragecapacities.storage.k8s.io", "events",
	"evictionrequests.lifecycle.k8s.io", "evictions.lifecycle.k8s.io", "ipaddresses.networking.k8s.io",
	"leasecandidates.coordination.k8s.io", "leases.coordination.k8s.io", "nodes",
	"podcertificaterequests.certificates.k8s.io", "resourceslices.resource.k8s.io", "storageversions.internal.apiserver.k8s.io",
	"volumeattachments.storage.k8s.io",
}

// removedTypes lists the types that no supported Kubernetes version has. Old objects of these types stay in etcd forever.
var removedTypes = []string{
	"auditsinks.auditregistration.k8s.io", "clustercidrs.networking.k8s.io", "podpresets.settings.k8s.io",
	"podschedulingcontexts.resource.k8s.io", "podsecuritypolicies.policy", "resourceclaimparameters.resource.k8s.io",
	"resourceclasses.resource.k8s.io", "resourceclassparameters.resource.k8s.io",
}

// recreatedByOwner lists the types whose objects are recreated by the controller that owns them. Owned objects of other
// types are extracted, because they may hold data, such as a PersistentVolumeClaim or a generated password.
var recreatedByOwner = []string{"controllerrevisions.apps", "endpointslices.discovery.k8s.io", "jobs.batch", "pods", "replicasets.apps"}

// managedMarkers lists the labels and annotations that identify objects created and maintained by Kubernetes itself. An
// empty value matches any value.
var managedMarkers = map[string]string{
	"apf.kubernetes.io/autoupdate-spec":                "true",
	"endpoints.kubernetes.io/last-change-trigger-time": "", // used before Kubernetes 1.33
	"endpoints.kubernetes.io/managed-by":               "endpoint-controller",
	"endpointslice.kubernetes.io/managed-by":           "endpointslicemirroring-controller.k8s.io",
	"kube-aggregator.kubernetes.io/automanaged":        "",
	"kubernetes.io/config.mirror":                      "", // static pods
	"rbac.authorization.kubernetes.io/autoupdate":      "true",
}

// isRecreated reports whether an object need not be applied, because Kubernetes or a controller recreates it, or
// because it has finished running.
func isRecreated(id objects.ID, o *object) bool {
	if slices.Contains(recreatedTypes, id.Type.String()) || isFinished(o) {
		return true
	}

	// A Pod can own volume claims and device claims, which are deleted together with the Pod.
	owner := metav1.GetControllerOf(o)
	if owner != nil && (owner.Kind == "Pod" || slices.Contains(recreatedByOwner, id.Type.String())) {
		return true
	}

	// Before Kubernetes 1.33, generated Endpoints may lack an identifying label or annotation, so check their field managers.
	if id.Type.String() == "endpoints" && isOnlyManagedBy(o, "kube-controller-manager") {
		return true
	}

	for _, set := range []map[string]string{o.GetLabels(), o.GetAnnotations()} {
		for name, value := range set {
			if want, ok := managedMarkers[name]; ok && (want == "" || want == value) {
				return true
			}
		}
	}

	switch id.String() {
	case "configmaps/kube-root-ca.crt", "servicecidrs.networking.k8s.io/kubernetes":
		return true
	case "services/kubernetes", "endpoints/kubernetes", "endpointslices.discovery.k8s.io/kubernetes":
		return id.Namespace == metav1.NamespaceDefault
	}

	return id.Resource == "priorityclasses" && strings.HasPrefix(id.Name, "system-")
}

// isOnlyManagedBy reports whether the object has managed fields, and all of them belong to the given manager.
func isOnlyManagedBy(o *object, manager string) bool {
	fields := o.GetManagedFields()
	return len(fields) > 0 && !slices.ContainsFunc(fields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager != manager })
}

// isFinished reports whether the object is a Job, Pod or custom resource that has finished running. Applying such an
// object would run it again.
func isFinished(o *object) bool {
	// Tekton, Velero and Argo Workflows record the completion time in these status fields.
	for _, name := range []string{"completionTime", "completionTimestamp", "finishedAt"} {
		if at, _, _ := unstructured.NestedString(o.Object, "status", name); at != "" {
			return true
		}
	}

	phase, _, _ := unstructured.NestedString(o.Object, "status", "phase")
	if o.GetKind() == "Pod" {
		return phase == "Succeeded" || phase == "Failed"
	}

	conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
	return o.GetKind() == "Job" && slices.ContainsFunc(conditions, func(c any) bool {
		condition, _ := c.(map[string]any)
		return (condition["type"] == "Complete" || condition["type"] == "Failed") && condition["status"] == "True"
	})
}

// clean removes the fields that the server or a controller sets, so that the object can be applied to any cluster.
// Unless keepAddresses is set, it also removes allocated addresses and ports, which another object may use by now.
func clean(id objects.ID, o *object, keepAddresses bool) {
	var managers []metav1.ManagedFieldsEntry
	if id.Type.String() == "services" { // parsing them is slow
		managers = o.GetManagedFields()
	}
	cleanMetadata(o)
	delete(o.Object, "status")

	spec, _ := o.Object["spec"].(map[string]any)
	switch id.Type.String() {
	case "namespaces":
		delete(o.Object, "spec") // the spec holds only the server's finalizer
	case "services":
		if !keepAddresses {
			cleanService(spec, managers)
		}
	case "jobs.batch":
		cleanJob(o, spec)
	case "pods":
		delete(spec, "nodeName")
		delete(spec, "ephemeralContainers") // added by kubectl debug
	case "persistentvolumes":
		// Keep the volume reserved for its claim by name. The recreated claim will have a different uid.
		remove(o, "spec", "claimRef", "uid")
		remove(o, "spec", "claimRef", "resourceVersion")
	case "secrets":
		if o.Object["type"] == "kubernetes.io/service-account-token" {
			delete(o.Object, "data") // Kubernetes issues a new token for the recreated service account
		}
	}
}

// controllerAnnotations lists annotations that controllers set, and that would be wrong on a new object.
var controllerAnnotations = []string{
	"deployment.kubernetes.io/revision", "kubernetes.io/service-account.uid", "pv.kubernetes.io/bind-completed",
	"pv.kubernetes.io/bound-by-controller", "volume.kubernetes.io/selected-node",
}

func cleanMetadata(o *object) {
	kept := map[string]any{"name": o.GetName()}
	if namespace := o.GetNamespace(); namespace != "" {
		kept["namespace"] = namespace
	}

	labels := o.GetLabels()
	annotations := o.GetAnnotations()
	for _, name := range controllerAnnotations {
		delete(annotations, name)
	}

	// Drop the finalizers that only control a deletion in progress.
	finalizers := slices.DeleteFunc(o.GetFinalizers(), func(name string) bool {
		return name == metav1.FinalizerDeleteDependents || name == metav1.FinalizerOrphanDependents
	})

	o.Object["metadata"] = kept
	if len(labels) > 0 {
		o.SetLabels(labels)
	}
	if len(annotations) > 0 {
		o.SetAnnotations(annotations)
	}
	if len(finalizers) > 0 {
		o.SetFinalizers(finalizers)
	}
}

// cleanJob removes a Job's server-generated selector and the matching labels.
func cleanJob(o *object, spec map[string]any) {
	if spec["manualSelector"] == true {
		return
	}
	delete(spec, "selector")
	for _, label := range []string{"batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name", "controller-uid", "job-name"} {
		remove(o, "metadata", "labels", label)
		remove(o, "spec", "template", "metadata", "labels", label)
	}
}

func remove(o *object, fields ...string) { unstructured.RemoveNestedField(o.Object, fields...) }
