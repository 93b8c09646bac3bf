package audit

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/manifest"
)

// The chart gives the audit the right to everything that it reads, and no other right. The documentation has the same role.
func TestRights(t *testing.T) {
	c := newCluster(t)
	seen := &observation{missing: make(map[part]string)}
	if err := seen.observeKubernetes(t.Context(), Options{Kubeconfig: c.kubeconfig(t)}); err != nil {
		t.Fatal(err)
	}
	seen.api.readKeys(t.Context())

	role := renderedRole(t)
	used := make([]bool, len(role.Rules))
	for _, request := range c.requests() {
		i := slices.IndexFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return allows(r, request) })
		if i < 0 {
			t.Errorf("the role does not allow GET %s", request)
			continue
		}
		used[i] = true
	}

	for i, r := range role.Rules {
		if !used[i] {
			t.Errorf("the audit does not need %v of %v", r.Verbs, append(r.Resources, r.NonResourceURLs...))
		}
		if !slices.Equal(r.Verbs, []string{"get"}) && !slices.Equal(r.Verbs, []string{"list"}) {
			t.Errorf("%v of %v is more than reading", r.Verbs, r.Resources)
		}
	}

	page, err := os.ReadFile("../docs/audit.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "```yaml\n")
	text, _, _ = strings.Cut(text, "```")
	var documented rbacv1.ClusterRole
	if err := yaml.UnmarshalStrict([]byte(text), &documented); err != nil {
		t.Fatal(err)
	}
	want, _ := yaml.Marshal(role.Rules)
	if got, _ := yaml.Marshal(documented.Rules); string(got) != string(want) {
		t.Errorf("docs/audit.md has the rules\n%s\nand the chart has\n%s", got, want)
	}
}

// renderedRole returns the role that the commands print for a daemon with the job audit.
func renderedRole(t *testing.T) rbacv1.ClusterRole {
	text := []byte(`stores: {s3: {url: "s3://backups/etcd"}}
clusters:
- {name: c, endpoints: ["https://192.0.2.21:2379"], stores: [s3], jobs: {audit: {schedule: "@daily"}}}
`)
	name := filepath.Join(t.TempDir(), "etcdha.yaml")
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}

	file, err := config.Read(name, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	m, err := manifest.Daemon(file, text, manifest.Options{Image: "example.com/etcdha"})
	if err != nil {
		t.Fatal(err)
	}
	objects, err := m.YAML()
	if err != nil {
		t.Fatal(err)
	}

	var role rbacv1.ClusterRole
	for object := range strings.SplitSeq(string(objects), "\n---\n") {
		if strings.Contains(object, "\nkind: ClusterRole\n") {
			if err := yaml.UnmarshalStrict([]byte(object), &role); err != nil {
				t.Fatal(err)
			}
		}
	}
	return role
}

// allows reports whether a rule allows a GET request: /api/v1/... or /apis/GROUP/VERSION/..., a namespace or none, the
// resource, and the name of an object or none; or another path.
func allows(r rbacv1.PolicyRule, request string) bool {
	if !strings.HasPrefix(request, "/api") {
		return slices.Contains(r.NonResourceURLs, request)
	}
	parts, group := strings.Split(strings.TrimPrefix(request, "/"), "/"), ""
	if parts[0] == "apis" {
		group, parts = parts[1], parts[1:]
	}
	if parts = parts[2:]; parts[0] == "namespaces" && len(parts) > 2 {
		parts = parts[2:]
	}
	verb, named := "list", true
	if len(parts) > 1 {
		verb, named = "get", slices.Contains(r.ResourceNames, path.Base(request))
	}
	onResource := slices.Contains(r.APIGroups, group) && slices.Contains(r.Resources, parts[0])
	return onResource && slices.Contains(r.Verbs, verb) && named
}
