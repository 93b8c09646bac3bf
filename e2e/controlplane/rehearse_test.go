//go:build linux

package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// encryption is the configuration of the kube-apiservers of a cluster that encrypts its Secrets.
const encryption = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc: {keys: [{name: %s, secret: c2VjcmV0IGlzIHNlY3VyZSwgYnV0IG9ubHkgaGVyZSE=}]}
  - identity: {}
`

// world is what the cluster has: among other things, all that makes an apiserver connect to others.
const world = `
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: front, namespace: shop}
spec:
  selector: {matchLabels: {app: front}}
  template:
    metadata: {labels: {app: front}}
    spec: {containers: [{name: front, image: example.com/front}]}
---
apiVersion: v1
kind: Secret
metadata: {name: password, namespace: shop}
stringData: {password: hunter2}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: leader, namespace: shop}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: front, namespace: shop}
spec: {defaultBackend: {service: {name: front, port: {number: 80}}}}
---
apiVersion: v1
kind: Event
metadata: {name: scaled, namespace: shop}
involvedObject: {kind: Deployment, name: front, namespace: shop}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: orders.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Order, plural: orders, singular: order}
  versions:
  - {name: v2, served: true, storage: false, schema: &any {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
  - {name: v1, served: true, storage: true, schema: *any}
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {url: "https://%[1]s/convert"}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: blocks-everything}
webhooks:
- name: all.example.com
  clientConfig: {url: "https://%[1]s/validate"}
  failurePolicy: Fail
  sideEffects: None
  admissionReviewVersions: [v1]
  rules: [{apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["*/*"]}]
`

// aggregated is an API that another server serves. Without it, kubectl cannot list all resources.
const aggregated = `
apiVersion: v1
kind: Service
metadata: {name: metrics, namespace: shop}
spec: {type: ExternalName, externalName: %[1]s}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.metrics.example.com}
spec:
  {group: metrics.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 100, ` +
	`insecureSkipTLSVerify: true, service: {name: metrics, namespace: shop, port: %[2]s}}
`

// original is a small Kubernetes cluster in the lab.
type original struct {
	*throwaway.Cluster
	t          *testing.T
	encryption string // file
	webhook    string // address that the webhooks have
	called     atomic.Int32
}

func (k *original) kubectl(args ...string) string {
	k.t.Helper()
	cmd := exec.Command(tool("kubernetes/kubectl"), append([]string{"--kubeconfig=" + k.APIServer.Kubeconfig}, args...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		k.t.Fatalf("kubectl %v: %v\n%s%s", args, err, out, &stderr)
	}
	return string(out)
}

func (k *original) apply(objects string) {
	k.t.Helper()
	file := filepath.Join(k.t.TempDir(), "objects.yaml")
	expect.NoError(k.t, os.WriteFile(file, []byte(objects), 0o600))
	k.kubectl("apply", "--filename="+file)
}

// newOriginal starts a cluster, and creates its objects through the API.
func newOriginal(t *testing.T) *original {
	t.Helper()
	k := &original{t: t, encryption: filepath.Join(t.TempDir(), "encryption.yaml")}
	expect.NoError(t, os.WriteFile(k.encryption, fmt.Appendf(nil, encryption, "first"), 0o600))
	l, err := net.Listen("tcp", "192.0.2.1:0")
	expect.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	k.webhook = l.Addr().String()

	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			k.called.Add(1)
			c.Close()
		}
	}()

	k.Cluster, err = throwaway.New(throwaway.Options{
		Parent: t.TempDir(), Members: 1, Command: []string{tool("etcd37/etcd")}, Token: "kubernetes", Quota: 1 << 30, Now: time.Now,
	})
	expect.NoError(t, err)
	t.Cleanup(func() { _ = k.Close() }) // usually closed before
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	expect.NoError(t, k.Start(ctx))
	expect.NoError(t, k.StartAPIServer(ctx, []string{tool("kubernetes/kube-apiserver"), "--encryption-provider-config=" + k.encryption}))

	k.apply(fmt.Sprintf(world, k.webhook))
	wait.Until(t, "orders are served", func(context.Context) error { // kubectl wait would fail at once on a CRD without conditions
		return contains(k.kubectl("get", "crd/orders.example.com", "-o", "jsonpath={.status}"), `"status":"True","type":"Established"`)
	})

	var orders strings.Builder
	for i := range 600 { // more than one request lists
		fmt.Fprintf(&orders, "---\n{apiVersion: example.com/v1, kind: Order, metadata: {name: order-%d, namespace: shop}}\n", i)
	}
	k.apply(orders.String())
	k.kubectl("delete", "orders.v1.example.com", "order-7", "--namespace=shop")
	return k
}

// count returns the number of objects, as kubectl sees them.
func (k *original) count() int {
	k.t.Helper()
	resources := strings.Fields(k.kubectl("api-resources", "--verbs=list", "--output=name"))
	resources = slices.DeleteFunc(resources, func(r string) bool {
		// The first ones are the same objects as events, the second ones are not stored, and the others have a version that needs a webhook.
		return r == "events.events.k8s.io" || r == "componentstatuses" || r == "orders.example.com"
	})
	names := k.kubectl("get", strings.Join(resources, ","), "--all-namespaces", "--output=name")
	orders := k.kubectl("get", "orders.v1.example.com", "--all-namespaces", "--output=name")
	return len(strings.Fields(names + orders))
}

func (k *original) save(store string) {
	k.t.Helper()
	config := k.Config()
	_, err := output(tool("etcdha"), "snapshot", "save", "--store="+store, "--endpoints="+config.Endpoints[0],
		"--cacert="+config.CACert, "--cert="+config.Cert, "--key="+config.Key)
	expect.NoError(k.t, err)
}

// rehearsed is the output of a rehearsal for programs.
type rehearsed struct {
	Passed bool
	Checks []struct{ Name, Verdict, Detail string }
}

func (r rehearsed) check(name string) string {
	for _, c := range r.Checks {
		if c.Name == name {
			return c.Verdict + ": " + c.Detail
		}
	}
	return ""
}

// rehearse runs a rehearsal with a kube-apiserver.
func rehearse(t *testing.T, store, spool string, args ...string) (r rehearsed, stderr string, code int) {
	t.Helper()
	cmd := rehearsal(store, spool, append([]string{"-w=json"}, args...)...)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if len(out) > 0 {
		expect.NoError(t, json.Unmarshal(out, &r))
	} else if err == nil {
		t.Fatal("a rehearsal without output")
	}
	return r, errs.String(), cmd.ProcessState.ExitCode()
}

func rehearsal(store, spool string, args ...string) *exec.Cmd {
	return exec.Command(tool("etcdha"), append([]string{
		"restore", "rehearse", "latest", "--store=" + store, "--spool-dir=" + spool,
		"--members=1", "--kube-apiserver=" + tool("kubernetes/kube-apiserver"),
	}, args...)...)
}

// A real kube-apiserver serves every object of a restored backup again, and connects to none of the webhooks. A rehearsal
// that ends at any moment leaves nothing behind.
func TestRehearsalServesEveryObject(t *testing.T) {
	t.Parallel()
	k := newOriginal(t)
	good, broken := t.TempDir(), t.TempDir() // stores
	objects := k.count() + 2
	host, port, err := net.SplitHostPort(k.webhook)
	expect.NoError(t, err)
	k.apply(fmt.Sprintf(aggregated, host, port))
	k.save(good)
	// A value that no apiserver can decode makes every list of its type fail.
	config := k.Config()
	client, err := config.Dial(config.Endpoints[0])
	expect.NoError(t, err)
	defer client.Close()
	_, err = client.Put(t.Context(), "/registry/configmaps/shop/broken", "k8s\x00broken")
	expect.NoError(t, err)
	k.save(broken)
	expect.NoError(t, k.Close())
	keys := "--encryption-provider-config=" + k.encryption

	t.Run("every object", func(t *testing.T) {
		r, stderr, code := rehearse(t, good, t.TempDir(), keys)
		if code != 0 || !r.Passed {
			t.Fatalf("exit %d: %+v\n%s", code, r, stderr)
		}
		if got := r.check("kube-apiserver"); got != "match: "+kubeadmVersion+" serves" || r.check("readyz") != "match: ok" {
			t.Errorf("the kube-apiserver: %q, and its readiness: %q", got, r.check("readyz"))
		}
		served := regexp.MustCompile(`^match: served by the API: (\d+), `).FindStringSubmatch(r.check("objects"))
		if served == nil || served[1] != strconv.Itoa(objects) {
			t.Errorf("%q, and kubectl has listed %d objects", r.check("objects"), objects)
		}
		if n := k.called.Load(); n > 0 {
			t.Errorf("webhooks of the restored cluster were called %d times", n)
		}
	})
	t.Run("a broken object", func(t *testing.T) {
		spool := t.TempDir()
		r, stderr, code := rehearse(t, broken, spool, keys)
		if code != 10 || !strings.HasPrefix(r.check("objects"), "mismatch: list configmaps: ") {
			t.Errorf("exit %d, %+v\n%s", code, r, stderr)
		}
		kept, err := filepath.Glob(filepath.Join(spool, "*"))
		expect.NoError(t, err)
		if len(kept) != 2 {
			t.Fatalf("the spool directory has %q, want two logs", kept)
		}
		if !strings.HasSuffix(kept[0], "-kube-apiserver.log") || !strings.HasSuffix(kept[1], "-m1.log") {
			t.Errorf("the spool directory has %q, want the logs of kube-apiserver and m1", kept)
		}
	})
	t.Run("problems of the host", func(t *testing.T) { k.rehearsedWrongly(t, good, keys) })
	t.Run("interrupted", func(t *testing.T) { interrupted(t, good, keys) })
}

// rehearsedWrongly checks that nothing is recorded of a backup if only the command line was wrong.
func (k *original) rehearsedWrongly(t *testing.T, store, keys string) {
	other := filepath.Join(t.TempDir(), "other.yaml")
	expect.NoError(t, os.WriteFile(other, fmt.Appendf(nil, encryption, "second"), 0o600))
	for name, test := range map[string]struct {
		args       []string
		code       int
		want, hint string
	}{
		"without the keys": {nil, 2, "the snapshot contains values that kube-apiserver encrypted with aescbc:v1:first",
			"--encryption-config FILE"},
		"with other keys": {
			[]string{"--encryption-provider-config=" + other}, 1, "list secrets: ", "needs the keys from the time of the backup",
		},
		"not a kube-apiserver": {[]string{keys, "--kube-apiserver=/bin/false"}, 1, "it has exited", ""},
	} {
		before := len(reports(t, store))
		r, stderr, code := rehearse(t, store, t.TempDir(), test.args...)
		if code != test.code {
			t.Errorf("%s: exit code %d, want %d: %+v\n%s", name, code, test.code, r, stderr)
		}
		expect.Contains(t, stderr, test.want, test.hint)
		expect.Equal(t, name+": reports in the store", len(reports(t, store)), before)
	}
}

func reports(t *testing.T, store string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(store, "*/*/snapshots/*/reports/*"))
	expect.NoError(t, err)
	return found
}

// interrupted ends rehearsals at moments that are spread over a whole one. No process is left. An interrupted rehearsal
// leaves no file, and the next one removes those of a killed one.
func interrupted(t *testing.T, store, keys string) {
	spool := t.TempDir()
	whole := func() time.Duration {
		start := time.Now()
		if out, err := rehearsal(store, spool, keys).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return time.Since(start)
	}
	took := whole()

	const moments = 6
	for i := range moments {
		signal := []syscall.Signal{syscall.SIGINT, syscall.SIGKILL}[i%2]
		cmd := rehearsal(store, spool, keys)
		expect.NoError(t, cmd.Start())
		time.Sleep(took * time.Duration(i+1) / (moments + 1))
		_ = cmd.Process.Signal(signal) // it may have ended
		_ = cmd.Wait()
		wait.Until(t, "no process is left", func(context.Context) error {
			left := naming(t, spool)
			return wait.That(len(left) == 0, "%q", left)
		})
		left, err := os.ReadDir(spool)
		expect.NoError(t, err)
		if signal == syscall.SIGINT && len(left) > 0 {
			t.Errorf("interrupted after %d of %d parts, it has left %v", i+1, moments+1, left)
		}
	}

	whole()
	if left, err := os.ReadDir(spool); err != nil || len(left) > 0 {
		t.Errorf("at the end there is %v, %v", left, err)
	}
}

// naming returns the command lines of the running processes that name a directory.
func naming(t *testing.T, dir string) (lines []string) {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	expect.NoError(t, err)
	for _, file := range files {
		line, err := os.ReadFile(file)
		if err == nil && strings.Contains(string(line), dir) { // otherwise it has ended
			lines = append(lines, strings.ReplaceAll(string(line), "\x00", " "))
		}
	}
	return lines
}
