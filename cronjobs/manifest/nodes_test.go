package manifest_test

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/manifest"
)

// CronJobs with a store on the node come with a warning, because each run can be on another node.
func TestDirectoryOnSeveralNodes(t *testing.T) {
	file, raw := read(t, "testdata/stacked.yaml")
	said := func(m *manifest.Manifest, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(m.Prepare(), "\n")
	}
	const warning = "# /var/backups/etcd is a different directory on each node"
	if got := said(manifest.CronJobs(file, raw, manifest.Options{Image: image})); !strings.Contains(got, warning) {
		t.Errorf("CronJobs: %s", got)
	}
	if got := said(manifest.Daemon(file, raw, manifest.Options{Image: image})); strings.Contains(got, warning) {
		t.Errorf("a daemon on each node: %s", got)
	}
}

// The example configuration can be rendered as a daemon and as CronJobs.
func TestExampleIsRendered(t *testing.T) {
	file, text := read(t, "../../deploy/config.example.yaml")
	for kind, render := range map[string]func(*config.File, []byte, manifest.Options) (*manifest.Manifest, error){
		"DaemonSet": manifest.Daemon,
		"CronJob":   manifest.CronJobs,
	} {
		m, err := render(file, text, manifest.Options{Image: image})
		if err != nil {
			t.Errorf("%s: %v", kind, err)
			continue
		}
		if got, err := m.YAML(); err != nil || !strings.Contains(string(got), "\nkind: "+kind+"\n") {
			t.Errorf("no %s: %v\n%s", kind, err, got)
		}
	}
}

// A key file in the directory of a store needs no mount of its own: Kubernetes refuses two mounts at one
// path.
func TestKeyInDirectoryOfStore(t *testing.T) {
	file, text := written(t, `stores: {disk: {url: /var/backups/etcd}}
clusters:
- name: c
  endpoints: ["https://192.0.2.21:2379"]
  stores: [disk]
  encryption: {recipientsFiles: [/var/backups/etcd/recipients.txt]}
  jobs: {snapshot: {schedule: "@hourly"}}
`)
	m, err := manifest.Daemon(file, text, manifest.Options{Image: image})
	if err != nil {
		t.Fatal(err)
	}
	rendered, err := m.YAML()
	if n := strings.Count(string(rendered), `mountPath: "/var/backups/etcd"`); n != 1 || err != nil {
		t.Errorf("it is mounted %d times, %v:\n%s", n, err, rendered)
	}
}
