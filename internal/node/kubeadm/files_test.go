package kubeadm

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const manifest = dir + "/manifests/kube-apiserver.yaml"

const example = `
spec:
  containers:
  - command:
    - kube-apiserver
    - --client-ca-file=/etc/kubernetes/pki/ca.crt
    - --encryption-provider-config=/enc/config.yaml
    - --service-account-key-file=/etc/kubernetes/pki/sa.pub
    - --service-account-key-file
    - /etc/kubernetes/pki/old-sa.pub
    - --tls-cert-file=/etc/kubernetes/pki/apiserver.crt
    - --authentication-token-webhook-config-file=/etc/kubernetes/authentication.conf
    - --authorization-webhook-config-file=/etc/kubernetes/authorization.conf
    - --audit-webhook-config-file=/etc/kubernetes/audit.conf
    volumeMounts:
    - {name: k8s-certs, mountPath: /etc/kubernetes/pki}
    - {name: encryption, mountPath: /enc}
  volumes:
  - {name: k8s-certs, hostPath: {path: /etc/kubernetes/pki}}
  - {name: encryption, hostPath: {path: /srv/encryption}}
`

// writeHost writes the files of a host below the directory that it returns.
func writeHost(t *testing.T, files map[string]string) (root string) {
	t.Helper()
	root = t.TempDir()
	for name, content := range files {
		if err := os.MkdirAll(filepath.Dir(root+name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// The CAs, and what the flags name, where the host has it. What kubeadm can make again is left out.
func TestFilesOfAHost(t *testing.T) {
	root := writeHost(t, map[string]string{
		manifest:                   example,
		dir + "/pki/ca.crt":        "",
		dir + "/pki/ca.key":        "",
		dir + "/pki/sa.key":        "",
		dir + "/pki/sa.pub":        "",
		dir + "/pki/old-sa.pub":    "",
		dir + "/pki/apiserver.crt": "", dir + "/pki/etcd/ca.key": "", "/srv/encryption/config.yaml": "",
		dir + "/authentication.conf": "", dir + "/authorization.conf": "", dir + "/audit.conf": "", Patches + "/etcd+merge.yaml": "",
	})
	got, _, err := Files(root)
	for i := range got {
		got[i] = strings.TrimPrefix(got[i], root)
	}
	want := []string{
		dir + "/pki/ca.crt", dir + "/pki/ca.key", dir + "/pki/sa.pub", dir + "/pki/sa.key", dir + "/pki/etcd/ca.key",
		dir + "/audit.conf", dir + "/authentication.conf", dir + "/authorization.conf",
		dir + "/pki/old-sa.pub", "/srv/encryption/config.yaml", Patches + "/etcd+merge.yaml",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

// kubeadm can have another certificatesDir.
func TestOtherDirectory(t *testing.T) {
	root := writeHost(t, map[string]string{
		manifest:              "spec: {containers: [{command: [kube-apiserver, --service-account-signing-key-file=/etc/ssl/k8s/sa.key]}]}",
		"/etc/ssl/k8s/sa.key": "",
		"/etc/ssl/k8s/ca.key": "",
	})
	got, _, err := Files(root)
	if want := []string{root + "/etc/ssl/k8s/ca.key", root + "/etc/ssl/k8s/sa.key"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

func TestOtherDirectoryWithARotatedKey(t *testing.T) {
	const client = "/srv/pki/apiserver-kubelet-client.crt"
	root := writeHost(t, map[string]string{
		manifest: "spec: {containers: [{command: [kube-apiserver, --kubelet-client-certificate=" + client +
			", --service-account-signing-key-file=/srv/rotated/sa.key]}]}",
		client: "", "/srv/pki/ca.key": "", "/srv/rotated/sa.key": "",
	})
	got, _, err := Files(root)
	if want := []string{root + "/srv/pki/ca.key", root + "/srv/rotated/sa.key"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

// A container can lack what the kube-apiserver of its host reads. Without it, the backup would look complete.
func TestMissingFile(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Dir(root+manifest), 0o700); err != nil {
		t.Fatal(err)
	}
	err := os.WriteFile(root+manifest,
		[]byte("spec: {containers: [{command: [kube-apiserver, --encryption-provider-config=/srv/enc.yaml]}]}"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if got, _, err := Files(root); err == nil || !strings.Contains(err.Error(),
		"needs a file that is missing on this host: stat "+root+"/srv/enc.yaml") {
		t.Errorf("%q, %v", got, err)
	}
	err = os.WriteFile(root+manifest,
		[]byte("spec: {containers: [{command: [kube-apiserver, --audit-webhook-config-file=/srv/hook.yaml]}]}"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if got, _, err := Files(root); err != nil {
		t.Errorf("without the configuration of a webhook: %q, %v", got, err)
	}
}

// A private key can be a link to another disk, which a container does not mount.
func TestLinkToNowhere(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{manifest, dir + "/pki/ca.key"} {
		if err := os.MkdirAll(filepath.Dir(root+name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	err := os.WriteFile(root+manifest, []byte("spec: {containers: [{command: [kube-apiserver, --audit-policy-file=]}]}"), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	if got, _, err := Files(root); err != nil || len(got) > 0 {
		t.Errorf("an empty flag: %q, %v", got, err)
	}

	if err := os.Symlink(root+"/mnt/ca.key", root+dir+"/pki/ca.key"); err != nil {
		t.Fatal(err)
	}
	if got, _, err := Files(root); err == nil ||
		!strings.Contains(err.Error(), "a symlink whose target is missing: stat "+root+dir+"/pki/ca.key") {
		t.Errorf("a link: %q, %v", got, err)
	}

	if err := os.WriteFile(root+dir+"/pki/sa.key", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, _, err := Files(root); err == nil || len(got) != 1 {
		t.Errorf("the other files: %q, %v", got, err)
	}
}

func TestFilesRefusesAHostWithoutKubeadm(t *testing.T) {
	if got, _, err := Files(t.TempDir()); err == nil || !strings.Contains(err.Error(), "not a kubeadm control-plane host") {
		t.Errorf("%q, %v", got, err)
	}
}

func TestClientOfAnExternalEtcdIsKept(t *testing.T) {
	const client = dir + "/pki/apiserver-etcd-client.crt"
	const pod = `spec:
  containers: [{command: [kube-apiserver, --etcd-certfile=` + client + `], volumeMounts: [{name: a, mountPath: /etc}]}]
  volumes: [{name: a, hostPath: {path: /etc}}]`
	for other, want := range map[string]bool{"/etc/etcd.env": true, dir + "/manifests/etcd.yaml": false} {
		root := writeHost(t, map[string]string{manifest: pod, client: "", dir + "/pki/etcd/ca.key": "", other: "spec: {containers: [{}]}"})
		if got, _, err := Files(root); err != nil || slices.Contains(got, root+client) != want {
			t.Errorf("with %s: %q, %v", other, got, err)
		}
	}
}
