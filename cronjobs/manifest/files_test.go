package manifest_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/manifest"
)

// Pods mount the files that backups keep read-only, and only where the configuration has the key.
func TestFilesToKeepAreMounted(t *testing.T) {
	const base = `stores: {s3: {url: s3://backups/etcd?region=eu-central-1}}
clusters:
- name: c
  endpoints: ["https://127.0.0.1:2379"]
  tls: {caFile: /etc/kubernetes/pki/etcd/ca.crt}
  stores: [s3]
  encryption: {recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]}
  jobs: {snapshot: {schedule: "@hourly"}}
`
	for files, want := range map[string][]string{
		"":                   {"/etc/kubernetes/pki/etcd"},
		"  files: kubeadm\n": {"/etc/kubernetes"},
		"  files: [kubeadm, /srv/encryption/config.yaml, secrets/pki/ca.key]\n": {"/etc/kubernetes", "/srv/encryption"},
	} {
		file, text := written(t, base+files)
		for _, render := range []func(*config.File, []byte, manifest.Options) (*manifest.Manifest, error){manifest.Daemon, manifest.CronJobs} {
			m, err := render(file, text, manifest.Options{Image: image})
			if err != nil {
				t.Fatal(err)
			}
			pod := pods(objects(t, m))[0]
			var mounted []string
			for _, mount := range at(pod, "containers", 0, "volumeMounts").([]any) {
				if strings.HasPrefix(at(mount, "name").(string), "host-") && at(mount, "readOnly") == true {
					mounted = append(mounted, at(mount, "mountPath").(string))
				}
			}
			if files == "" && at(pod, "restartPolicy") != nil { // of a CronJob, which needs no renewed file
				want = []string{"/etc/kubernetes/pki/etcd/ca.crt"}
			}
			if !slices.Equal(mounted, want) {
				t.Errorf("%q: %q are mounted read-only, want %q", files, mounted, want)
			}
			if secret := at(pod, "volumes", 0, "projected", "sources", 1, "secret", "name"); (secret == "pki") != strings.Contains(files, "secrets/pki") {
				t.Errorf("%q: the Secret %v is mounted", files, secret)
			}
		}
	}
}

func TestMountsAndRightsForInstallers(t *testing.T) {
	const base = `stores: {s3: {url: s3://backups/etcd?region=eu-central-1}}
clusters:
- name: c
  endpoints: ["https://127.0.0.1:2379"]
  local: https://127.0.0.1:2379
  stores: [s3]
  encryption: {recipientsFiles: [secrets/age/recipients]}
  keep: {last: 3}
  jobs: {snapshot: {schedule: "@hourly"}, prune: {schedule: "@daily"}}
`
	for _, c := range []struct{ files, ca, mounts string }{ // a node may lack a directory with a question mark
		{"k3s", "/var/lib/rancher/k3s/server/tls/etcd/server-ca.crt", "/etc/rancher/k3s? /etc/systemd/system? /var/lib/rancher/k3s/server"},
		{"[rke2]", "/disk/server/tls/etcd/server-ca.crt", "/disk/server /etc/rancher/rke2? /etc/systemd/system?"},
		{"[k0s]", "/var/lib/k0s/pki/etcd/ca.crt", "/etc/k0s? /etc/systemd/system? /var/lib/k0s/pki"},
		{"[kubeadm, kubespray]", "/etc/ssl/etcd/ssl/ca.pem", "/etc/kubernetes /etc/ssl/etcd/ssl /var/lib/etcd?"},
	} {
		file, text := written(t, base+"  files: "+c.files+"\n  tls: {caFile: "+c.ca+"}\n")
		var mounts []string
		for _, render := range []func(*config.File, []byte, manifest.Options) (*manifest.Manifest, error){manifest.Daemon, manifest.CronJobs} {
			m, err := render(file, text, manifest.Options{Image: image})
			if err != nil {
				t.Fatal(err)
			}
			for _, pod := range pods(objects(t, m)) {
				mounts = append(mounts, hostPaths(pod))
				added := at(pod, "containers", 0, "securityContext", "capabilities", "add", 0)
				if label := at(pod, "securityContext", "seLinuxOptions", "type"); label != "spc_t" || added != "DAC_OVERRIDE" {
					t.Errorf("%s: a pod has the SELinux type %v and the capability %v", c.files, label, added)
				}
			}
		}
		if want := []string{c.mounts, c.mounts, c.ca}; !slices.Equal(mounts, want) {
			t.Errorf("%s: the daemon, snapshot and prune mount %q, want %q", c.files, mounts, want)
		}
	}
}

func hostPaths(pod any) string {
	var all []string
	for _, volume := range at(pod, "volumes").([]any) {
		if path, ok := at(volume, "hostPath", "path").(string); ok {
			if at(volume, "hostPath", "type") == "DirectoryOrCreate" {
				path += "?"
			}
			all = append(all, path)
		}
	}
	return strings.Join(all, " ")
}
