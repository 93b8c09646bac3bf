package kubernetes

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcdha/etcdha/snapshot/objects"
)

// madeAnew has the types whose objects report what exists, or ask for something. The component that wrote an object writes it again.
var madeAnew = []string{
	"certificatesigningrequests.certificates.k8s.io", "csinodes.storage.k8s.io", "csistoragecapacities.storage.k8s.io", "events",
	"evictionrequests.lifecycle.k8s.io", "evictions.lifecycle.k8s.io", "ipaddresses.networking.k8s.io",
	"leasecandidates.coordination.k8s.io", "leases.coordination.k8s.io", "nodes",
	"podcertificaterequests.certificates.k8s.io", "resourceslices.resource.k8s.io", "storageversions.internal.apiserver.k8s.io",
	"volumeattachments.storage.k8s.io",
}

// removed has the types that no supported version of Kubernetes has. Clusters keep their last objects for ever.
var removed = []string{
	"auditsinks.auditregistration.k8s.io", "clustercidrs.networking.k8s.io", "podpresets.settings.k8s.io", "podschedulingcontexts.resource.k8s.io",
	"podsecuritypolicies.policy", "resourceclaimparameters.resource.k8s.io", "resourceclasses.resource.k8s.io", "resourceclassparameters.resource.k8s.io",
}

// madeByOwner has the types whose objects are made anew by the controller that owns them. An owned object of another type may
// hold data, such as a PersistentVolumeClaim or a generated password, and is kept.
var madeByOwner = []string{"controllerrevisions.apps", "endpointslices.discovery.k8s.io", "jobs.batch", "pods", "replicasets.apps"}

// marks are the labels and annotations of objects that Kubernetes makes and keeps up to date itself.
var marks = map[string]string{
	"apf.kubernetes.io/autoupdate-spec":                "true",
	"endpoints.kubernetes.io/last-change-trigger-time": "", // before Kubernetes 1.33; "" is any value
	"endpoints.kubernetes.io/managed-by":               "endpoint-controller",
	"endpointslice.kubernetes.io/managed-by":           "endpointslicemirroring-controller.k8s.io",
	"kube-aggregator.kubernetes.io/automanaged":        "",
	"kubernetes.io/config.mirror":                      "", // static pods
	"rbac.authorization.kubernetes.io/autoupdate":      "true",
}

// isMadeAnew reports whether Kubernetes or a controller makes the object anew, so that it need not be applied.
func isMadeAnew(id objects.ID, o *object) bool {
	if slices.Contains(madeAnew, id.Type.String()) || isFinished(o) {
		return true
	}
	if owner := metav1.GetControllerOf(o); owner != nil && (owner.Kind == "Pod" || slices.Contains(madeByOwner, id.Type.String())) {
		return true // Pods have claims for volumes and devices that end with them
	}
	if fields := o.GetManagedFields(); id.Type.String() == "endpoints" && len(fields) > 0 &&
		!slices.ContainsFunc(fields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager != "kube-controller-manager" }) {
		return true // before Kubernetes 1.33, they can have no mark
	}
	for _, set := range []map[string]string{o.GetLabels(), o.GetAnnotations()} {
		for name, value := range set {
			if want, ok := marks[name]; ok && (want == "" || want == value) {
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

// isFinished reports whether the object is a Job, a Pod or a custom resource that has ended. If it were applied, it would run
// again.
func isFinished(o *object) bool {
	for _, name := range []string{"completionTime", "completionTimestamp", "finishedAt"} { // Tekton, Velero, Argo Workflows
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

// clean removes what the server or a controller sets, so that the object can be applied to any cluster. Without
// keepAddresses, this includes allocated addresses and ports, which another object may have by now.
func clean(id objects.ID, o *object, keepAddresses bool) {
	managers := o.GetManagedFields()
	cleanMetadata(o)
	delete(o.Object, "status")
	spec, _ := o.Object["spec"].(map[string]any)
	switch id.Type.String() {
	case "namespaces":
		delete(o.Object, "spec") // only the finalizer of the server
	case "services":
		if !keepAddresses {
			cleanService(spec, managers)
		}
	case "jobs.batch":
		cleanJob(o, spec)
	case "pods":
		delete(spec, "nodeName")
		delete(spec, "ephemeralContainers") // of kubectl debug
	case "persistentvolumes": // it stays reserved for the claim, whose uid will be another one
		remove(o, "spec", "claimRef", "uid")
		remove(o, "spec", "claimRef", "resourceVersion")
	case "secrets":
		if o.Object["type"] == "kubernetes.io/service-account-token" {
			delete(o.Object, "data") // a new token comes for the new account
		}
	}
}

// controllerAnnotations are set by controllers, and wrong for a new object.
var controllerAnnotations = []string{
	"deployment.kubernetes.io/revision", "kubernetes.io/service-account.uid", "pv.kubernetes.io/bind-completed",
	"pv.kubernetes.io/bound-by-controller", "volume.kubernetes.io/selected-node",
}

func cleanMetadata(o *object) {
	kept := map[string]any{"name": o.GetName()}
	if namespace := o.GetNamespace(); namespace != "" {
		kept["namespace"] = namespace
	}
	labels, annotations := o.GetLabels(), o.GetAnnotations()
	for _, name := range controllerAnnotations {
		delete(annotations, name)
	}
	finalizers := slices.DeleteFunc(o.GetFinalizers(), func(name string) bool { // these are orders for a deletion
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

// cleanJob removes the selector that the server has generated, and the labels that it selects.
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
