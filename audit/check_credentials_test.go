package audit

import (
	"encoding/base64"
	"encoding/pem"
	"log/slog"
	"slices"
	"testing"
)

// Client certificates are in files that flags and kubeconfigs name, and inside of kubeconfigs.
func TestClientCertificates(t *testing.T) {
	cert := newCluster(t).Certificate()
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("before the certificate")})
	kubeconfig := func(user string) string {
		return "clusters: [{name: c, cluster: {server: 'https://127.0.0.1:6443'}}]\nusers: [{name: u, user: {" + user + "}}]\n" +
			"contexts: [{name: c, context: {cluster: c, user: u}}]\ncurrent-context: c\n"
	}

	root := t.TempDir()
	write(t, root, map[string]string{
		"pki/etcd.crt":    string(key) + string(text),
		"named.conf":      kubeconfig("client-certificate: /pki/etcd.crt"),
		"inside.conf":     kubeconfig("client-certificate-data: " + base64.StdEncoding.EncodeToString(text)),
		"password.conf":   kubeconfig("token: hunter2"),
		"certificate.pem": "no certificate",
	})

	var processes []process
	for _, args := range [][]string{
		{"kube-apiserver", "--etcd-certfile=/pki/etcd.crt", "--kubelet-client-certificate=/certificate.pem",
			"--proxy-client-cert-file=/missing.crt"},
		{"kube-scheduler", "--kubeconfig=/named.conf"},
		{"kube-controller-manager", "--kubeconfig=/inside.conf"},
		{"kubelet", "--kubeconfig=/password.conf"},
	} {
		processes = append(processes, process{args: args, root: root})
	}

	o := &observation{thisHost: node{name: "cp-1"}}
	o.readProcesses(&files{t.Context(), slog.New(slog.DiscardHandler)}, processes)

	var found []string
	add := func(user string, c credential) {
		if c.cert != nil && !c.cert.Equal(cert) {
			t.Errorf("%s has another certificate", user)
		}
		found = append(found, user+" "+c.file)
	}
	for _, own := range o.componentOn("cp-1", apiserverName).credentials {
		add(apiserverName, own)
	}
	for _, c := range o.clients {
		add(c.name, c.credential)
	}
	want := []string{"kube-apiserver /pki/etcd.crt", "kube-scheduler /pki/etcd.crt", "kube-controller-manager /inside.conf", "kubelet "}
	if !slices.Equal(found, want) {
		t.Errorf("got %q, expected %q", found, want)
	}
}
