package provision_test

import (
	"crypto/x509"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

func TestHostMovesToANewAddress(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const kubePKI = "/etc/kubernetes/pki"
		certifyM1(t)
		newCA(t, kubePKI).Issue(t, "apiserver", func(c *x509.Certificate) {
			c.IPAddresses = []net.IP{net.ParseIP(ownAddress), net.ParseIP("10.96.0.1")}
		})
		files := map[string]string{
			host.UnitFile: unitOf(flagsOf("m1", ownAddress)),
			apiserverManifest: manifestOf("kube-apiserver", "--etcd-servers="+clientURL, "--advertise-address="+ownAddress,
				"--tls-cert-file="+kubePKI+"/apiserver.crt", "--client-ca-file="+kubePKI+"/ca.crt"),
			provision.AdminConfig:  "server: https://" + ownAddress + ":6443\n",
			"/etc/default/kubelet": "KUBELET_EXTRA_ARGS=--node-ip=" + ownAddress + "\n",
			serviceConfig:          "endpoints: [" + clientURL + "]\n",
		}
		for name, text := range files {
			write(t, name, text)
		}
		m.startUnit("kubelet", idleUnit)

		move := provision.Move{Moves: provision.Moves{ownAddress: otherAddress}}
		move.Certificates = do(m, provision.FindOutdated, move.Moves)
		var outdated []string
		for i, c := range move.Certificates {
			outdated, move.Certificates[i].Issued = append(outdated, c.CertFile), do(m, provision.Sign, c)
		}
		slices.Sort(outdated)
		expect.Equal(t, "outdated", outdated, []string{pki + "/peer.crt", pki + "/server.crt", kubePKI + "/apiserver.crt"})
		do(m, provision.Readdress, move)

		for name, text := range files {
			expect.Equal(t, name, read(t, name), strings.ReplaceAll(text, ownAddress, otherAddress))
		}
		peer := leafOf(t, pki+"/peer")
		expect.Equal(t, "subject", peer.Subject.String(), "CN=m1,O=example")
		expect.Contains(t, peer.DNSNames, "m1.example.org")
		expect.Contains(t, peer.IPAddresses, otherAddress)
		expect.Contains(t, leafOf(t, kubePKI+"/apiserver").IPAddresses, otherAddress, "10.96.0.1")
		expect.Equal(t, "commands", m.commands(), []string{"systemctl restart --no-block kubelet"})
		expect.Equal(t, "outdated afterwards", do(m, provision.FindOutdated, move.Moves), nil)
		expect.Equal(t, "URLs", move.Moves.ApplyAll([]string{peerURL}), []string{otherPeerURL})
	})
}
