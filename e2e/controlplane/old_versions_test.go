//go:build linux

package controlplane

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// oldVersionsComeBack deletes objects that nobody has written for years. The kube-apiserver takes what was extracted, and serves it
// as it has served the stored ones, with its own conversion.
func (c *cluster) oldVersionsComeBack() {
	c.t.Helper()
	c.must("kubectl", "create", "namespace", "old")
	archive, err := txtar.ParseFile("testdata/old-versions.txtar")
	expect.NoError(c.t, err)
	for _, f := range archive.Files {
		c.must("etcd37/etcdctl", "put", "/registry/"+f.Name, string(f.Data))
	}

	snapshot, manifests := filepath.Join(c.dir, "old.db"), filepath.Join(c.dir, "old.yaml")
	c.must("etcdha", "snapshot", "save", snapshot)
	extracted := ""
	for _, f := range archive.Files {
		var o struct {
			Kind     string
			Metadata struct{ Name, Namespace string }
		}
		expect.NoError(c.t, json.Unmarshal(f.Data, &o))
		args := []string{"snapshot", "extract", snapshot, strings.ToLower(o.Kind) + "/" + o.Metadata.Name}
		if o.Metadata.Namespace != "" {
			args = append(args, "--namespace="+o.Metadata.Namespace)
		}
		extracted += c.stdout("etcdha", args...)
	}
	expect.NoError(c.t, os.WriteFile(manifests, []byte(extracted), 0o600))

	before := c.objects(manifests)
	c.must("kubectl", "delete", "-f", manifests)
	c.must("kubectl", "apply", "--server-side", "-f", manifests)
	after := c.objects(manifests)

	if len(before) != len(archive.Files) || len(after) != len(before) {
		c.t.Fatalf("of %d objects, %d were served, and %d came back:\n%s", len(archive.Files), len(before), len(after), extracted)
	}
	for i, o := range before {
		if diff := cmp.Diff(o.content, after[i].content); diff != "" {
			c.t.Errorf("%s/%s has changed (-before +after):\n%s", o.kind, o.name, diff)
		}
	}
}
