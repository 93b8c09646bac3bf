//go:build linux

package controlplane

import (
	"path/filepath"
	"strings"
	"testing"
)

// guarded has what a restore can bring back to the harm of the cluster.
const guarded = `
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: Node
metadata: {name: retired}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: before}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: Retain, ` +
	`csi: {driver: ebs, volumeHandle: vol-1}, claimRef: {namespace: shop, name: data, uid: a}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: rings.example.com}
spec:
  group: example.com
  names: {kind: Ring, plural: rings}
  scope: Namespaced
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {namespace: shop, name: convert}}}}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
- name: policy.example.com
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: {service: {namespace: shop, name: hook}}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
`

// later is what happens after the backup: the volume gets another claim.
const later = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: after}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: Retain, ` +
	`csi: {driver: ebs, volumeHandle: vol-1}, claimRef: {namespace: shop, name: other, uid: b}}
`

// TestPreview reads what a real kube-apiserver has stored, and says what a restore of an older backup would do.
func TestPreview(t *testing.T) {
	c := startCluster(t, encryptedAtRest)
	c.apply(guarded)
	store := "--store=" + filepath.Join(c.dir, "backups")
	c.must("etcdha", "snapshot", "save", store)
	c.apply(later)
	c.must("kubectl", "delete", "node", "retired")
	c.must("kubectl", "create", "configmap", "new", "--namespace=shop")

	preview := c.stdout("etcdha", "restore", "latest", store, "--preview")
	back, gone, _ := strings.Cut(preview, "Will be gone")
	for part, wants := range map[string][]string{
		back: {"Nothing was written", "customresourcedefinitions.apiextensions.k8s.io"},
		gone: {
			"shop 1", "The restore will bring back Nodes that no longer exist: retired",
			"customresourcedefinitions.apiextensions.k8s.io/rings.example.com", "blocks reading and changing rings.example.com",
			"validatingwebhookconfigurations.admissionregistration.k8s.io/policy", "Service shop/hook", "blocks changes of pods",
			"before: bound to shop/other now, and will be bound to shop/data after the restore",
		},
	} {
		for _, want := range wants {
			if !strings.Contains(part, want) {
				t.Errorf("%q is missing in the preview:\n%s", want, preview)
			}
		}
	}
}
