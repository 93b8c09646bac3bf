//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

var (
	many       = flag.Int("objects", 20, "ConfigMaps beside the objects of every type in TestLostObjectsComeBack")
	deletedFor = flag.Duration("deleted-for", 0, "time between the deletion of the namespace and the snapshot in TestLostObjectsComeBack")
	backFor    = flag.Duration("back-for", 0,
		"time after which TestLostObjectsComeBack looks again whether everything is there, after the garbage collector has")
)

// A batch job changes and deletes objects of every type, and then a namespace is deleted. Both are undone with the scripts of
// docs/objects.md, although the garbage collector remembers the owners. Values at rest are plain, or encrypted in each way
// that needs no plugin.
func TestLostObjectsComeBack(t *testing.T) {
	t.Parallel()
	c := startCluster(t, encryptedAtRest)
	everything := c.everyType()
	wait.Until(t, "every object is created", func(context.Context) error {
		_, _ = c.try("kubectl", "apply", "--server-side", "-f", everything) // some need others, or an account that a controller creates
		return withOutput(c.try("kubectl", "get", "-f", everything))
	})
	c.controllersHaveActed()
	before := c.objects(everything)
	c.countsAgree()

	c.badBatchJob(before)
	revision, out := c.recover("A bad batch job", `changed +deployments.apps/web -n shop +kubectl-patch`)
	c.areBack(before, everything, revision)
	if changed := 2 + *many/2; strings.Count(out, " replaced\n") != changed {
		t.Errorf("the job has changed %d objects, and these were replaced:\n%s", changed, out)
	}

	c.must("kubectl", "delete", "apiservice", "v1.none.example.com") // no namespace is deleted completely while its server is missing
	before = c.objects(everything)
	census := c.controllersHaveActed()
	c.must("kubectl", "delete", "namespace", "shop", "--wait=false")
	c.pays()
	c.must("kubectl", "wait", "--for=delete", "namespace/shop", "--timeout=3m") // or the log would lack some of its objects
	time.Sleep(*deletedFor)                                                     // not a wait: it is the story
	deleted := fmt.Sprintf("deleted +namespaces/shop, and %d objects in it", census.logged())
	revision, _ = c.recover("A deleted namespace", deleted, "NAMESPACE", "shop")
	// docs/objects.md advises this step.
	c.must("kubectl", "patch", "pv", "disk", "--type=json", "-p", `[{"op": "remove", "path": "/spec/claimRef/uid"}]`)
	c.areBack(before, everything, revision)
	if got := c.stdout("etcdha", "snapshot", "extract", "--now", "service/web", "-n", "shop"); !onlyChosenPort(got) {
		t.Errorf("the chosen node port is not back, or an allocated value is printed:\n%s", got)
	}
	c.garbageIsCollected()
	time.Sleep(*backFor) // likewise
	c.areBack(before, everything, "")
	if diff := cmp.Diff(census, c.controllersHaveActed()); diff != "" {
		t.Errorf("the numbers of objects have changed (-before +after):\n%s", diff)
	}
	c.editsAreLogged()
	c.oldVersionsComeBack()
	c.keptFilesDecrypt()
}

func onlyChosenPort(manifest string) bool {
	return slices.Equal(regexp.MustCompile(`(nodePort|clusterIP): \S+`).FindAllString(manifest, -1), []string{"nodePort: 30043"})
}

// editsAreLogged makes edits of which an apiserver notes no time, and finds them in the log. The reports of controllers are not there.
func (c *cluster) editsAreLogged() {
	c.t.Helper()
	c.must("kubectl", "-n", "shop", "label", "deployment", "web", "tier=front")
	time.Sleep(5 * time.Second) // not a wait: an edit in the same second would be taken for a part of this one
	c.must("kubectl", "-n", "shop", "label", "deployment", "web", "tier-")
	// Stay within the limits of the autoscaler, which would edit the deployment again.
	c.must("kubectl", "-n", "shop", "scale", "deployment", "web", "--replicas=4")
	c.waitFor("jsonpath={.status.replicas}=4", "deployment/web")
	log := c.stdout("etcdha", "snapshot", "log", "--now", "-n", "shop", "--since", "1m")
	const web = ` changed +deployments.apps/web -n shop`
	if !regexp.MustCompile(web + ` +kubectl-label\n.*` + web + `\n.*` + web + ` +kubectl\n$`).MatchString(log) {
		c.t.Errorf("the log does not end with the three edits:\n%s", log)
	}
}

// everyType writes the manifests of the objects into a file.
func (c *cluster) everyType() (file string) {
	c.t.Helper()
	manifests, err := os.ReadFile("testdata/every-type.yaml")
	expect.NoError(c.t, err)
	for i := range *many {
		manifests = fmt.Appendf(manifests,
			"---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: many-%d, namespace: shop, labels: {half: %q}}, data: {content: %q}}\n",
			i, []string{"first", "second"}[i%2], strings.Repeat("content ", 128))
	}
	file = filepath.Join(c.dir, "every-type.yaml")
	expect.NoError(c.t, os.WriteFile(file, manifests, 0o600))
	return file
}

// badBatchJob changes some objects, and deletes others: those without a namespace, and half of the ConfigMaps.
func (c *cluster) badBatchJob(before []served) {
	c.t.Helper()
	c.must("kubectl", "-n", "shop", "patch", "deployment", "web", "--type=json", "-p",
		`[{"op": "replace", "path": "/spec/replicas", "value": 0}, {"op": "add", "path": `+
			`"/spec/template/spec/containers/0/env", "value": [{"name": "BAD", "value": "1"}]}]`)
	c.must("kubectl", "-n", "shop", "patch", "service", "web", "-p", `{"spec": {"selector": {"bad": "1"}}}`)
	c.must("kubectl", "-n", "shop", "label", "configmap", "--selector=half=second", "bad=1")
	c.must("kubectl", "-n", "shop", "delete", "configmap", "--selector=half=first")
	deleted := []string{"persistentvolumeclaim/data"}
	for _, o := range before {
		if o.namespace == "" && o.kind != "namespace" && !strings.HasSuffix(o.kind, ".example.com") { // which go with their definition
			deleted = append(deleted, o.kind+"/"+o.name)
		}
	}
	c.must("kubectl", append([]string{"-n=shop", "delete", "--wait=false"}, deleted...)...)
	c.pays()
	c.waitFor("delete", deleted...)
}

// waitFor waits for a condition of objects, without a process for each look.
func (c *cluster) waitFor(condition string, names ...string) {
	c.t.Helper()
	c.must("kubectl", append([]string{"-n=shop", "wait", "--timeout=" + wait.Patience.String(), "--for=" + condition}, names...)...)
}

// controllersHaveActed waits until the claim has its volume, and every Pod exists. Then it returns the census.
func (c *cluster) controllersHaveActed() (census numbers) {
	c.t.Helper()
	c.waitFor("jsonpath={.status.phase}=Bound", "pvc/data")
	wait.Until(c.t, "every Pod exists", func(context.Context) error {
		census = c.census()
		return wait.That(census["pod"] == 5, "%d Pods", census["pod"])
	})
	return census
}

// pays removes the finalizer of a custom resource, when its deletion waits for that.
func (c *cluster) pays() {
	c.t.Helper()
	wait.Until(c.t, "a deletion waits for the finalizer of a custom resource", func(context.Context) error {
		out, _ := c.try("kubectl", "-n", "shop", "get", "orders", "first", "-o", "jsonpath={.metadata.deletionTimestamp}")
		return wait.That(strings.HasPrefix(out, "20"), "the deletion timestamp is %q", out)
	})
	c.must("kubectl", "-n", "shop", "patch", "orders", "first", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)
}

// areBack compares the objects with those before. What a component makes anew has to be named, and is then extracted as it was
// before a revision.
func (c *cluster) areBack(before []served, everything, revision string) {
	c.t.Helper()
	named, back := "", c.objects(everything)
	for _, o := range before {
		if revision == "" || slices.ContainsFunc(back, func(b served) bool { return b.kind == o.kind && b.name == o.name }) {
			continue
		}
		if !slices.Contains([]string{"csinode.storage.k8s.io", "csistoragecapacity.storage.k8s.io", "event", "lease.coordination.k8s.io",
			"node", "resourceslice.resource.k8s.io", "volumeattachment.storage.k8s.io"}, o.kind) {
			c.t.Errorf("%s/%s did not come back", o.kind, o.name)
		}
		named += c.stdout("etcdha", "snapshot", "extract", filepath.Join(c.dir, "now.db"), "--before", revision, o.kind+"/"+o.name)
	}
	if named != "" {
		c.apply(named)
	}

	after := c.objects(everything)
	if len(after) != len(before) {
		c.t.Fatalf("%d objects of %d came back", len(after), len(before))
	}
	for i, o := range before {
		if diff := cmp.Diff(o.content, after[i].content); diff != "" {
			c.t.Errorf("%s/%s has changed (-before +after):\n%s", o.kind, o.name, diff)
		}
	}
}

// numbers is how many objects of each kind the namespace has.
type numbers map[string]int

// census counts the objects of the namespace as the API serves them, but not reports of components, or the history of controllers.
func (c *cluster) census() numbers {
	c.t.Helper()
	types := strings.Fields(c.stdout("kubectl", "api-resources", "--namespaced", "--verbs=list", "-o", "name"))
	types = slices.DeleteFunc(types, func(name string) bool {
		return slices.Contains([]string{"controllerrevisions.apps", "csistoragecapacities.storage.k8s.io",
			"events", "events.events.k8s.io", "leases.coordination.k8s.io", "replicasets.apps"}, name)
	})
	found := make(numbers)
	for name := range strings.FieldsSeq(c.stdout("kubectl", "-n", "shop", "get", strings.Join(types, ","), "-o", "name")) {
		kind, name, _ := strings.Cut(name, "/")
		if kind == "pod" && strings.HasPrefix(name, "agent-") { // of the DaemonSet: a node without a kubelet has none after a minute
			continue
		}
		found[kind]++
	}
	return found
}

// logged returns how many of the objects snapshot log counts: not those that controllers make.
func (n numbers) logged() (sum int) {
	for kind, number := range n {
		if !slices.Contains([]string{"endpoints", "endpointslice.discovery.k8s.io", "job.batch", "pod"}, kind) {
			sum += number
		}
	}
	return sum
}

// apply applies manifests, again and again while they need each other.
func (c *cluster) apply(manifests string) {
	c.t.Helper()
	file := filepath.Join(c.dir, "extracted.yaml")
	expect.NoError(c.t, os.WriteFile(file, []byte(manifests), 0o600))
	last := ""
	defer func() {
		if c.t.Failed() {
			c.t.Logf("%s\n%s", last, manifests)
		}
	}()
	wait.Until(c.t, "the manifests are applied", func(context.Context) error {
		var err error
		last, err = c.try("kubectl", "apply", "--server-side", "-f", file)
		return withOutput(last, err)
	})
}

// garbageIsCollected waits until the garbage collector has removed an object that was created after the others, because its
// owner does not exist, and the namespace controller another namespace. So both have judged the others, too.
func (c *cluster) garbageIsCollected() {
	c.t.Helper()
	orphan := filepath.Join(c.dir, "orphan.yaml")
	expect.NoError(c.t, os.WriteFile(orphan, []byte(`{apiVersion: v1, kind: ConfigMap, metadata: {name: orphan, namespace: shop,
  ownerReferences:
  [{apiVersion: v1, kind: ConfigMap, name: gone, uid: 11111111-2222-3333-4444-555555555555}]}}`), 0o600))
	c.must("kubectl", "create", "-f", orphan)
	c.must("kubectl", "create", "namespace", "other")
	c.must("kubectl", "delete", "namespace", "other") // and wait for it
	c.waitFor("delete", "configmap/orphan")
}

// countsAgree compares the numbers of objects in a snapshot with those of the API.
func (c *cluster) countsAgree() {
	c.t.Helper()
	for _, kind := range []string{
		"configmaps", "services", "roles.rbac.authorization.k8s.io", "orders.example.com", "endpointslices.discovery.k8s.io",
	} {
		served := strings.Count(c.must("kubectl", "get", kind, "-A", "-o", "name"), "\n")
		stored := strings.Count(c.stdout("etcdha", "snapshot", "extract", "--now", "--raw", kind), "\n  uid: ")
		if served != stored || served == 0 {
			c.t.Errorf("the API serves %d %s, and the snapshot has %d", served, kind, stored)
		}
	}
}

// served is an object as the API serves it.
type served struct {
	kind, name, namespace string
	content               map[string]any // without what the server sets
}

// objects returns those objects of a file that the API serves.
func (c *cluster) objects(file string) (all []served) {
	c.t.Helper()
	var list struct{ Items []map[string]any }
	content := []byte(c.stdout("kubectl", "get", "-f", file, "-o", "json", "--ignore-not-found"))
	expect.NoError(c.t, json.Unmarshal(content, &list))
	if list.Items == nil { // a single object is not in a list
		list.Items = make([]map[string]any, 1)
		expect.NoError(c.t, json.Unmarshal(content, &list.Items[0]))
	}

	for _, o := range list.Items {
		metadata := o["metadata"].(map[string]any)
		group, _, grouped := strings.Cut(o["apiVersion"].(string), "/")
		kind := strings.ToLower(o["kind"].(string))
		if grouped {
			kind += "." + group
		}
		namespace, _ := metadata["namespace"].(string)
		all = append(all, served{kind, metadata["name"].(string), namespace, withoutServerFields(o)})
	}
	return all
}

// serverFields are set by the server and by controllers, wherever they are in an object.
var serverFields = []string{
	"uid", "resourceVersion", "creationTimestamp", "generation", "status", "clusterIP", "clusterIPs", "nodePort", "claimRef",
	"controller-uid", "batch.kubernetes.io/controller-uid", "pv.kubernetes.io/bound-by-controller", "pv.kubernetes.io/bind-completed",
	"deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation", "job-name", "batch.kubernetes.io/job-name", "taints",
}

func withoutServerFields(value any) map[string]any {
	removeServerFields(value)
	o, _ := value.(map[string]any)
	return o
}

func removeServerFields(value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			if slices.Contains(serverFields, name) && field != "None" {
				delete(value, name)
			}
			removeServerFields(field)
			if empty, ok := field.(map[string]any); ok && len(empty) == 0 && name == "annotations" {
				delete(value, name)
			}
		}
	case []any:
		for _, field := range value {
			removeServerFields(field)
		}
	}
}
