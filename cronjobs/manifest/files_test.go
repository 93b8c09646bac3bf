package manifest_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/manifest"
)

// Pods mount the files that backups keep read-only. With encryption, these include the node's keys, unless files is none.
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
		"":                {"/etc/kubernetes"},
		"  files: none\n": {"/etc/kubernetes/pki/etcd"},
		"  files: [/srv/encryption/config.yaml]\n":                              {"/etc/kubernetes", "/srv/encryption"},
		"  files: kubeadm\n":                                                    {"/etc/kubernetes"},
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
			if strings.Contains(files, "none") && at(pod, "restartPolicy") != nil { // of a CronJob, which needs no renewed file
				want = []string{"/etc/kubernetes/pki/etcd/ca.crt"}
			}
			if !slices.Equal(mounted, want) {
				t.Errorf("%q: %q are mounted read-only, want %q", files, mounted, want)
			}
			secret := at(pod, "volumes", 0, "projected", "sources", 1, "secret", "name")
			if (secret == "pki") != strings.Contains(files, "secrets/pki") {
				t.Errorf("%q: the Secret %v is mounted", files, secret)
			}
		}
	}
}

func TestTheDirectoryOfAUnixSocketIsMounted(t *testing.T) {
	file, text := written(t, `stores: {s3: {url: s3://backups/etcd?region=eu-central-1}}
clusters:
- {name: c, endpoints: ["unixs:///run/etcd/client.sock"], stores: [s3], jobs: {snapshot: {schedule: "@hourly"}}}
`)
	for _, render := range []func(*config.File, []byte, manifest.Options) (*manifest.Manifest, error){manifest.Daemon, manifest.CronJobs} {
		m, err := render(file, text, manifest.Options{Image: image})
		if err != nil {
			t.Fatal(err)
		}
		if got := at(pods(objects(t, m))[0], "volumes", 2, "hostPath", "path"); got != "/run/etcd" {
			t.Errorf("the pod mounts %v, want /run/etcd", got)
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

// The path of etcd's CA shows the installer, whose keys the pod that takes encrypted backups has to read.
func TestKeysAreMountedWithoutBeingNamed(t *testing.T) {
	const (
		base = `stores: {s3: {url: s3://backups/etcd?region=eu-central-1}}
clusters:
- name: c
  endpoints: ["https://127.0.0.1:2379"]
  stores: [s3]
  jobs: {snapshot: {schedule: "@hourly"}}
`
		encrypted = "  encryption: {recipientsFiles: [secrets/age/recipients]}\n"
		kubeadmCA = "/etc/kubernetes/pki/etcd/ca.crt"
	)
	found := map[string][]string{
		"kubeadm": {"/etc/kubernetes/pki/ca.key", "/srv/at-rest/keys.yaml", "/etc/keys.yaml", "/etc/etcdha/keys.yaml"},
	}

	for _, c := range []struct{ ca, more, mounts string }{ // a node may lack a directory with a question mark
		{kubeadmCA, encrypted, "/etc/kubernetes /srv/at-rest?"},
		{kubeadmCA, encrypted + "  files: none\n", kubeadmCA},
		{"/var/lib/rancher/k3s/server/tls/etcd/server-ca.crt", encrypted, "/etc/rancher/k3s? /etc/systemd/system? /var/lib/rancher/k3s/server"},
		{"/var/lib/k0s/pki/etcd/ca.crt", encrypted, "/etc/k0s? /etc/systemd/system? /var/lib/k0s/etcd? /var/lib/k0s/pki"},
		{"/etc/ssl/etcd/ssl/ca.pem", encrypted, "/etc/kubernetes /etc/ssl/etcd/ssl /srv/at-rest?"},
		{"/srv/other-cluster/ca.crt", encrypted, "/srv/other-cluster/ca.crt"},
		{"secrets/etcd/ca.crt", encrypted, ""},
	} {
		file, text := written(t, base+c.more+"  tls: {caFile: "+c.ca+"}\n")
		m, err := manifest.CronJobs(file, text, manifest.Options{Image: image, FoundFiles: found})
		if err != nil {
			t.Fatal(err)
		}

		if got := hostPaths(pods(objects(t, m))[0]); got != c.mounts {
			t.Errorf("%s with %q: the pod mounts %q, want %q", c.ca, c.more, got, c.mounts)
		}
		warns := strings.Contains(strings.Join(m.Prepare(), "\n"), "The backups will lack /etc/keys.yaml")
		if want := strings.Contains(c.mounts, "at-rest"); warns != want {
			t.Errorf("%s with %q: a warning about the file that cannot be mounted: %t, want %t", c.ca, c.more, warns, want)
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
