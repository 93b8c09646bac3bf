package apiserver

import (
	"encoding/base64"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The credentials come from the kubeconfig, or from files beside it.
func TestKubeconfig(t *testing.T) {
	k := startKubernetes(t, external)
	cert, key := k.ca.Issue(t, "kubernetes-super-admin")
	inline := func(file string) string { return base64.StdEncoding.EncodeToString(contents(t, file)) }
	if err := os.WriteFile(filepath.Join(k.ca.Dir, "token"), []byte("from-a-file\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct{ cluster, user, who string }{
		"data": {
			"certificate-authority-data: " + inline(k.ca.File),
			"client-certificate-data: " + inline(cert) + "\nclient-key-data: " + inline(key),
			"kubernetes-super-admin",
		},
		"files": {"certificate-authority: " + k.ca.File, "client-certificate: " + cert + "\nclient-key: " + key, "kubernetes-super-admin"},
		"relative": {
			"certificate-authority: ca.crt",
			"client-certificate: kubernetes-super-admin.crt\nclient-key: kubernetes-super-admin.key",
			"kubernetes-super-admin",
		},
		"name": {"certificate-authority: ca.crt\ntls-server-name: 127.0.0.1", "token: abc", "abc"},
		"file": {"certificate-authority: ca.crt", "token: abc\ntokenFile: token", "from-a-file"},
	} {
		client, err := OpenKube(k.writeConfig(t, c.cluster, c.user))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}

		k.asked = nil
		m, err := client.KubeadmConfig(t.Context())
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		expect.Equal(t, name+": number of servers", len(m.File.Servers), 2)
		expect.Equal(t, name+": first request", k.asked[0], "GET "+c.who)
	}
}

func TestKubeconfigThatIsRefused(t *testing.T) {
	k := startKubernetes(t, external)
	ca := "certificate-authority: ca.crt"

	for name, c := range map[string]struct{ cluster, user, want, hint string }{
		"no verification": {"insecure-skip-tls-verify: true", "token: s3cret", "insecure-skip-tls-verify", "set certificate-authority"},
		"a program":       {ca, "exec: {command: aws, apiVersion: client.authentication.k8s.io/v1}", "credential plugin", "admin.conf"},
		"a plugin":        {ca, "auth-provider: {name: oidc}", "credential plugin", "admin.conf"},
		"no key":          {ca, "client-certificate: ca.crt", "client-key", ""},
		"no such file":    {ca, "client-certificate: gone.crt\nclient-key: gone.key", "gone.crt", ""},
		"no CA in it":     {"certificate-authority: admin.conf", "token: s3cret", "root certificates", ""},
		"broken":          {ca, "token: [s3cret", "yaml", ""},
		"not base64":      {ca, "client-key-data: s3cret!", "base64", ""},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := OpenKube(k.writeConfig(t, c.cluster, c.user))
			expect.ErrorIs(t, err, fail.ErrUsage)
			expect.Contains(t, err, c.want)
			expect.Contains(t, fail.Hint(err), c.hint)
			expect.Omits(t, err, "s3cret")
		})
	}

	for name, replace := range map[string][2]string{
		"its server does not use https": {"server: https://127", "server: http://127"},
		"its server is not a valid URL": {"server: https://127", "server: https://u:p@127"},
		"does not exist":                {"current-context: admin@", "current-context: gone@"},
		"names a cluster or a user":     {"- name: admin\n  user:", "- name: root\n  user:"},
	} {
		file := k.kubeconfig(t, "token: abc")
		text := strings.Replace(string(contents(t, file)), replace[0], replace[1], 1)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenKube(file); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}

	if _, err := OpenKube(filepath.Join(t.TempDir(), "gone")); !errors.Is(err, fail.ErrUsage) || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
}

// A token is sent only to the verified server of the kubeconfig.
func TestTokenIsSentOnlyToItsServer(t *testing.T) {
	k, other := startKubernetes(t, external), startKubernetes(t, external)
	file := k.kubeconfig(t, "token: s3cret")
	client, err := OpenKube(file)
	if err != nil {
		t.Fatal(err)
	}
	client.server = other.url // its certificate is of another CA
	_, err = client.KubeadmConfig(t.Context())
	if err == nil {
		t.Error("got no error from a server of another CA, want one")
	}
	expect.Equal(t, "requests to the other server", other.asked, nil)
	expect.Omits(t, err, "s3cret")
	client.server = k.url
	if err := client.http.CheckRedirect(nil, nil); !errors.Is(err, http.ErrUseLastResponse) {
		t.Errorf("a redirect was followed: %v", err)
	}
}
