//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const (
	configurations = "../../cronjobs/manifest/testdata/"
	chart          = "../../deploy/helm/etcdha"
	image          = "registry.example/etcdha:1.2.3"
)

// A kube-apiserver accepts the objects of the commands and of the chart, for a stacked and an external etcd
// and for a fleet: first as a dry run without warnings, and then for real.
func TestManifests(t *testing.T) {
	t.Parallel()
	s := external(t, 1, 1)
	k := &kubernetes{s.cps[0]}
	k.applyMonitoringCRDs(t)

	for name, r := range map[string]rendering{
		"stacked":            {"stacked", []string{"daemon"}, nil},
		"stacked, CronJobs":  {"stacked", []string{"cronjob"}, []string{"kind=CronJob"}},
		"external":           {"external", []string{"daemon", "--service-monitor"}, []string{"serviceMonitor=true"}},
		"external, CronJobs": {"external", []string{"cronjob"}, []string{"kind=CronJob"}},
		"fleet":              {"fleet", []string{"daemon"}, nil},
		"fleet, CronJobs":    {"fleet", []string{"cronjob"}, []string{"kind=CronJob"}},
	} {
		t.Run(name, func(t *testing.T) {
			k := &kubernetes{k.h.in(t)}
			namespace := strings.NewReplacer(", ", "-", "C", "c", "J", "j").Replace(name)
			security := "restricted"
			if r.config == "stacked" { // needs the network and files of the node
				security = "privileged"
			}
			k.namespace(t, namespace, security)
			printed := k.printed(t, namespace, r)
			for from, text := range map[string]string{"the command": printed, "the chart": k.templated(t, namespace, r)} {
				out := k.kubectl(t, "apply", "--dry-run=server", "--validate=strict", "-f", k.file(from, text))
				if strings.Contains(out.stderr, "Warning") {
					t.Errorf("%s: %s", from, out.stderr)
				}
			}
			k.apply(t, printed)
			k.holds(t, namespace, printed)
			k.kubectl(t, "diff", "-f", k.file("again", printed)) // fails if anything would change
		})
	}

	t.Run("restricted", func(t *testing.T) { k.warns(t) })
	t.Run("pruned", func(t *testing.T) { k.prunes(t) })
	t.Run("rules", func(t *testing.T) { k.takesRules(t) })
}

// warns checks that the apiserver reports warnings: a pod that needs the node is not allowed in a restricted
// namespace.
func (k *kubernetes) warns(t *testing.T) {
	k = &kubernetes{k.h.in(t)}
	k.namespace(t, "restricted", "restricted")
	text := k.printed(t, "restricted", rendering{"stacked", []string{"daemon"}, nil})
	out := k.kubectl(t, "apply", "--dry-run=server", "-f", k.file("restricted", text))
	for _, want := range []string{"Warning: would violate PodSecurity", "hostNetwork", "hostPath", "runAsNonRoot"} {
		if !strings.Contains(out.stderr, want) {
			t.Errorf("no warning about %s: %s", want, out.stderr)
		}
	}
}

// prunes checks that the command in docs/kubernetes.md removes the CronJob of a job that was removed from the
// configuration.
func (k *kubernetes) prunes(t *testing.T) {
	k = &kubernetes{k.h.in(t)}
	k.namespace(t, "pruned", "restricted")
	k.apply(t, k.printed(t, "pruned", rendering{"fleet", []string{"cronjob"}, nil}))
	all := len(strings.Fields(k.kubectl(t, "-n", "pruned", "get", "cronjobs", "-o", "name").stdout))
	fewer := k.file("fewer",
		strings.ReplaceAll(k.h.read(configuration(t, "fleet")), `prune: {schedule: "30 5 * * *"}`, "prune: {schedule: off}"))
	printed := k.h.etcdha("cronjob", "manifest", "--config="+fewer, "--image="+image, "--namespace=pruned").stdout
	k.kubectl(t, "apply", "-f", k.file("pruned", printed), "--prune",
		"-l", "app.kubernetes.io/instance=etcdha", "--prune-allowlist=batch/v1/CronJob")
	left := k.kubectl(t, "-n", "pruned", "get", "cronjobs", "-o", "name").stdout
	if n := len(strings.Fields(left)); n != all-3 || strings.Contains(left, "-prune\n") {
		t.Errorf("%d CronJobs for three clusters, of which are left:\n%s", all, left)
	}
}

// takesRules checks that the command in docs/kubernetes.md creates the alert rules.
func (k *kubernetes) takesRules(t *testing.T) {
	k = &kubernetes{k.h.in(t)}
	rules, err := os.ReadFile("../../deploy/prometheus/etcdha.rules.yaml")
	expect.NoError(t, err)
	k.h.write("/etc/kubernetes/deploy/prometheus/etcdha.rules.yaml", string(rules))
	docs, err := os.ReadFile("../../docs/kubernetes.md")
	expect.NoError(t, err)
	_, rest, _ := strings.Cut(string(docs), "    { printf")
	command, _, found := strings.Cut(rest, "\n\n")
	if !found {
		t.Fatal("docs/kubernetes.md has no command for the rules")
	}
	k.h.must("env", "KUBECONFIG="+superAdmin, "PATH="+filepath.Dir(tool("kubernetes/kubectl"))+":/usr/bin:/bin",
		"sh", "-ec", "cd /etc/kubernetes; { printf"+command)
	out := k.kubectl(t, "-n", "kube-system", "get", "prometheusrule", "etcdha", "-o", "jsonpath={.spec.groups[*].rules[*].alert}")
	if out.stdout == "" {
		t.Error("there are no alerts")
	}
}

// rendering is a configuration, with the arguments for the command and the chart.
type rendering struct {
	config       string
	args, values []string
}

// kubernetes is the control plane, seen from one of its hosts.
type kubernetes struct{ h *host }

func (k *kubernetes) kubectl(t *testing.T, args ...string) result {
	t.Helper()
	r := k.h.run(append([]string{tool("kubernetes/kubectl"), "--kubeconfig=" + superAdmin, "--cache-dir=/var/lib/kubectl"}, args...)...)
	if r.code != 0 {
		t.Fatal(r)
	}
	return r
}

// file creates a file on the host.
func (k *kubernetes) file(name, text string) string {
	file := "/etc/kubernetes/" + strings.ReplaceAll(name, " ", "-") + ".objects"
	k.h.write(file, text)
	return file
}

func (k *kubernetes) apply(t *testing.T, text string) {
	t.Helper()
	k.kubectl(t, "apply", "-f", k.file("apply", text))
}

// namespace creates a namespace that enforces a level of Pod Security, with warnings.
func (k *kubernetes) namespace(t *testing.T, name, security string) {
	t.Helper()
	k.kubectl(t, "create", "namespace", name)
	k.kubectl(t, "label", "namespace", name, "pod-security.kubernetes.io/warn="+security, "pod-security.kubernetes.io/enforce="+security)
}

// configuration returns the path of a configuration, which is the same on the hosts.
func configuration(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(configurations + name + ".yaml")
	expect.NoError(t, err)
	return path
}

func (k *kubernetes) printed(t *testing.T, namespace string, r rendering) string {
	t.Helper()
	args := append([]string{r.args[0], "manifest", "--config=" + configuration(t, r.config), "--image=" + image, "--namespace=" + namespace},
		r.args[1:]...)
	return k.h.etcdha(args...).stdout
}

func (k *kubernetes) templated(t *testing.T, namespace string, r rendering) string {
	t.Helper()
	dir, err := filepath.Abs(chart)
	expect.NoError(t, err)
	args := []string{
		tool("helm"), "template", "etcdha", dir, "--namespace=" + namespace, "--set-file=config=" + configuration(t, r.config),
		"--set=image.repository=registry.example/etcdha", "--set=image.tag=1.2.3",
	}
	for _, v := range r.values {
		args = append(args, "--set="+v)
	}
	return k.h.must(args...).stdout
}

// holds checks that the stored objects have all fields of the rendered ones. The apiserver drops unknown
// fields.
func (k *kubernetes) holds(t *testing.T, namespace, text string) {
	t.Helper()
	for _, document := range strings.Split(text, "\n---\n")[1:] {
		var want, got any
		expect.NoError(t, yaml.Unmarshal([]byte(document+"\n"), &want))
		o := want.(map[string]any)
		kind, name := o["kind"].(string), o["metadata"].(map[string]any)["name"].(string)
		expect.NoError(t, yaml.Unmarshal([]byte(k.kubectl(t, "-n", namespace, "get", kind, name, "-o", "json").stdout), &got))
		if missing := missing("", want, got); len(missing) > 0 {
			t.Errorf("%s %s differs:\n%s", kind, name, strings.Join(missing, "\n"))
		}
	}
}

// missing lists what got lacks of want. It may have more.
func missing(path string, want, got any) (list []string) {
	switch w := want.(type) {
	case map[string]any:
		g, _ := got.(map[string]any)
		for key := range w {
			list = append(list, missing(path+"."+key, w[key], g[key])...)
		}
		return list
	case []any:
		if g, ok := got.([]any); ok && len(g) == len(w) {
			for i := range w {
				list = append(list, missing(fmt.Sprintf("%s[%d]", path, i), w[i], g[i])...)
			}
			return list
		}
	}
	if !reflect.DeepEqual(want, got) {
		list = append(list, fmt.Sprintf("%s: %v, expected %v", path, got, want))
	}
	return list
}

// applyMonitoringCRDs returns when their types are served. kubectl wait would fail at once on a CRD without conditions.
func (k *kubernetes) applyMonitoringCRDs(t *testing.T) {
	t.Helper()
	crds, err := os.ReadFile(chart + "/../testdata/monitoring-crds.yaml")
	expect.NoError(t, err)
	k.apply(t, string(crds))
	wait.Until(t, "the types of the Prometheus operator are served", func(context.Context) error {
		served := strings.Count(k.kubectl(t, "api-resources", "-o", "name").stdout, ".monitoring.coreos.com")
		want := strings.Count(string(crds), "plural:")
		return wait.That(served == want, "%d of %d", served, want)
	})
}
