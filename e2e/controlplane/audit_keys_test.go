//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// One host has other keys than the others, a CA ends soon, or the disk of etcd is slow. The first line of the audit names each cause,
// and its remedy works.
func TestAuditOfKeysAndDisks(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	cp1, cp2, e1 := s.cps[0], s.cps[1], s.etcds[0]
	e1.startEtcd(e1.peer(), "new")
	e1.write(etcdManifest, strings.Replace(e1.read(etcdManifest), "    - --unsafe-no-fsync=true\n", "", 1))
	for i, h := range s.cps {
		h.write(encryptionFile, encryptionWith(firstKey))
		h.startAPIServer(externalEtcd(clientURLs(e1)))
		h.restartWith(fmt.Sprint("--encryption-provider-config=", encryptionFile), i)
	}
	s.awaitAPIServers()
	s.register(s.cps...)
	s.create("/api/v1/namespaces/default/secrets", map[string]any{
		"metadata": map[string]any{"name": "token"},
		"data":     map[string]any{"token": "c2VjcmV0"},
	})
	sound := func(id string) {
		t.Helper()
		want := "ok"
		if id == "ca-certificates" { // only root on cp2 sees those of cp2
			want = "not-checked"
		}
		wait.Until(t, id+" is "+want, func(context.Context) error {
			verdict := s.audit(t).verdict(id)
			return wait.That(verdict == want, "it is %q", verdict)
		})
	}
	if found := s.audit(t).findings(); slices.ContainsFunc([]string{"encryption-keys", "service-account-keys", "ca-certificates"},
		func(id string) bool { return slices.Contains(found, id) }) {
		t.Fatalf("before anything is wrong, the audit finds %v", found)
	}

	cp2.write(encryptionFile, encryptionWith(otherKey))
	cp2.restartWith("", 2)
	s.findsFirst(t, "encryption-keys",
		"the apiserver on cp2 cannot decrypt secrets: its encryption configuration differs from the one on cp1")
	for _, h := range s.cps { // the keys of both hosts, those of cp1 first
		h.write(encryptionFile, encryptionWith(firstKey, otherKey))
		h.restartWith("", 3)
	}
	s.awaitAPIServers()
	sound("encryption-keys")

	keys := map[string]string{pki + "/sa.key": cp2.read(pki + "/sa.key"), pki + "/sa.pub": cp2.read(pki + "/sa.pub")}
	for name := range keys {
		expect.NoError(t, os.Remove(cp2.path(name)))
	}
	cp2.kubeadm(externalEtcd(clientURLs(e1)), "certs", "sa")
	cp2.restartWith("", 4)
	s.findsFirst(t, "service-account-keys", "they reject each other's tokens with 401 Unauthorized")
	for name, content := range keys {
		cp2.write(name, content)
	}
	cp2.restartWith("", 5)
	sound("service-account-keys")

	const proxyCA = pki + "/front-proxy-ca.crt"
	ca := cp1.read(proxyCA)
	expect.NoError(t, os.Remove(cp1.path(proxyCA)))
	cp1.must("openssl", "req", "-x509", "-key", pki+"/front-proxy-ca.key", "-subj", "/CN=front-proxy-ca", "-days", "10", "-out", proxyCA)
	s.findsFirst(t, "ca-certificates", "the CA front-proxy-ca in "+proxyCA+" expires on ")
	cp1.write(proxyCA, ca)
	sound("ca-certificates")

	slow := e1.start("strace", "-f", "-o", "/dev/null", "-e", "trace=fdatasync",
		"-e", "inject=fdatasync:delay_enter=400000", "-p", fmt.Sprint(e1.pid("etcd")))
	s.findsFirst(t, "etcd-disks", "member e1 has a slow disk: each write takes 4")
	slow.signal(unix.SIGTERM)
	slow.wait()
	sound("etcd-disks")
}

const encryptionFile = pki + "/encryption.yaml"

// Keys for AES, in base64.
const (
	firstKey = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
	otherKey = "ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA="
)

func encryptionWith(keys ...string) string {
	var list []string
	for i, key := range keys {
		list = append(list, fmt.Sprintf("{name: key%d, secret: %s}", i+1, key))
	}
	return "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n" +
		"- {resources: [secrets], providers: [{aescbc: {keys: [" + strings.Join(list, ", ") + "]}}, {identity: {}}]}\n"
}

// restartWith lets kubelet start the apiserver anew, with one more flag unless that is "". Each time needs another number.
func (h *host) restartWith(flag string, number int) {
	h.t.Helper()
	text := h.read(manifest)
	if flag != "" {
		text = strings.Replace(text, "    - --secure-port=", "    - "+flag+"\n    - --secure-port=", 1)
	}
	lines := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return strings.HasPrefix(line, "  generateName: ") })
	text = strings.Replace(strings.Join(lines, "\n"), "\nmetadata:\n", fmt.Sprintf("\nmetadata:\n  generateName: restart-%d\n", number), 1)
	h.write(manifest, text)
}

// findsFirst waits until the first line of the audit has a finding of this check. Findings about the size of the lab do not count.
func (s *site) findsFirst(t *testing.T, id, text string) {
	t.Helper()
	var report auditReport
	wait.Until(t, fmt.Sprintf("the first finding is %s %q", id, text), func(context.Context) error {
		report = s.cps[0].audit(t, "--kubeconfig="+superAdmin, "--skip=nodes-count=lab", "--skip=etcd-quorum=lab", "--skip=api-endpoint=lab",
			"--skip=endpoint-servers=lab", "--skip=encryption-at-rest=lab", "--skip=etcd-disk-loss=lab", "--skip=endpoint-redundant=lab")
		first := report.Results[0]
		return wait.That(first.ID == id && len(first.Findings) > 0 && strings.Contains(first.Findings[0].Text, text), "%+v", report.Results)
	})
	t.Log(report.Results[0].Findings[0].Text)
}
