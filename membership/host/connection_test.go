package host

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// The programs of a host say where etcd is. Another etcd on the host of an apiserver is not taken for that of the cluster.
func TestEtcdOfHost(t *testing.T) {
	pki := t.TempDir()
	for _, name := range []string{"ca.crt", "healthcheck-client.crt", "healthcheck-client.key"} {
		file := filepath.Join(pki, "etcd", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}

	const own = "https://127.0.0.1:2379"
	kubeadm := pki + "/etcd/healthcheck-client.crt"
	uses := func(servers ...string) *etcdservers.File {
		return &etcdservers.File{
			Path:    "/etc/kubernetes/manifests/kube-apiserver.yaml",
			Servers: servers,
			Args:    []string{"kube-apiserver", "--etcd-certfile=/etc/etcd/client.crt"},
		}
	}
	stacked := []string{"etcd", "--listen-client-urls=" + own + ",https://192.0.2.1:2379", "--cert-file=/etc/etcd/server.crt"}

	for _, c := range []struct {
		name      string
		apiserver *etcdservers.File
		flags     []string
		pki       string
		want      []string
		cert      string
	}{
		{"a stacked control plane of kubeadm", uses(own), stacked, pki, []string{own}, kubeadm},
		{"its apiserver uses all members", uses("https://192.0.2.9:2379", own), stacked, pki, []string{"https://192.0.2.9:2379", own}, kubeadm},
		{"external etcd", uses("https://192.0.2.8:2379", "https://192.0.2.9:2379"), nil, pki,
			[]string{"https://192.0.2.8:2379", "https://192.0.2.9:2379"}, "/etc/etcd/client.crt"},
		{"external etcd, and another one here", uses("https://192.0.2.9:2379"), stacked,
			"", []string{"https://192.0.2.9:2379"}, "/etc/etcd/client.crt"},
		{"etcd without an apiserver", nil, stacked, "", []string{own}, "/etc/etcd/server.crt"},
		{"it listens at each address", nil, []string{"etcd", "--listen-client-urls", "http://0.0.0.0:4001"},
			"", []string{"http://127.0.0.1:4001"}, ""},
		{"only the certificates of kubeadm", nil, nil, pki, []string{own}, kubeadm},
		{"a laptop", nil, nil, "", nil, ""},
	} {
		got, source := FindEtcd(c.apiserver, &etcdflags.Setup{Flags: c.flags}, c.pki)
		expect.Equal(t, c.name+": endpoints", got.Endpoints, c.want)
		expect.Equal(t, c.name+": certificate", got.Cert, c.cert)
		if (source == "") != (c.want == nil) {
			t.Errorf("%s: got the source %q, want one exactly if there are endpoints", c.name, source)
		}
	}
}

func TestEtcdOfAnInstallerIsAskedWhereItListens(t *testing.T) {
	for listening, want := range map[string]string{
		"https://[2001:db8::1]:2379,https://[::1]:2379": "https://[::1]:2379",
		"http://127.0.0.1:2399":                         "https://127.0.0.1:2379",
		"":                                              "https://127.0.0.1:2379",
	} {
		setup := &etcdflags.Setup{Flags: []string{"--listen-client-urls=" + listening}, Installer: &installer.Installer{Cert: "connection.go"}}
		if got, _ := FindEtcd(nil, setup, ""); got.Endpoints[0] != want {
			t.Errorf("%q: got %v, want %s", listening, got.Endpoints, want)
		}
	}
}

func TestAMemberIsReachedByANameInItsCertificate(t *testing.T) {
	const loopback, address, name = "https://127.0.0.1:2379", "https://192.0.2.1:2379", "https://m1.example.com:2379"
	ca := pkitest.New(t)
	resolveTo(t, "127.0.0.1")

	for want, names := range map[string]x509.Certificate{
		loopback: {IPAddresses: []net.IP{net.ParseIP("192.0.2.1"), net.ParseIP("127.0.0.1")}},
		address:  {IPAddresses: []net.IP{net.ParseIP("192.0.2.1")}},
		name:     {DNSNames: []string{"m1.example.com"}},
	} {
		cert, _ := ca.Issue(t, "server", func(c *x509.Certificate) { c.IPAddresses, c.DNSNames = names.IPAddresses, names.DNSNames })
		flags := []string{"--listen-client-urls=" + address + "," + loopback, "--advertise-client-urls=" + name, "--cert-file=" + cert}

		if got, _ := FindEtcd(nil, &etcdflags.Setup{Flags: flags}, ""); got.Endpoints[0] != want {
			t.Errorf("got %v, want %s", got.Endpoints, want)
		}
	}
}

func resolveTo(t *testing.T, address string) {
	before := LookupHost
	LookupHost = func(context.Context, string) ([]string, error) { return []string{address}, nil }
	t.Cleanup(func() { LookupHost = before })
}

func TestACloneDoesNotTakeTheOriginalForItsMember(t *testing.T) {
	resolveTo(t, "203.0.113.1")
	cert, _ := pkitest.New(t).Issue(t, "server", func(c *x509.Certificate) { c.IPAddresses, c.DNSNames = nil, []string{"m1.example.com"} })
	flags := []string{
		"--listen-client-urls=https://0.0.0.0:2379", "--advertise-client-urls=https://m1.example.com:2379", "--cert-file=" + cert,
	}

	if got, _ := FindEtcd(nil, &etcdflags.Setup{Flags: flags}, ""); got.Endpoints[0] != "https://127.0.0.1:2379" {
		t.Errorf("got %v", got.Endpoints)
	}
}

func TestANameOnLoopbackNeedsAnEtcdThatListensThere(t *testing.T) {
	for _, test := range []struct {
		resolved, listening string
		isRefused           bool
	}{
		{"127.0.1.1", "192.0.2.1", true},
		{"127.0.1.1", "127.0.0.1", true},
		{"127.0.1.1", "0.0.0.0", false},
		{"127.0.0.1", "127.0.0.1", false},
		{"192.0.2.1", "192.0.2.1", false},
	} {
		resolveTo(t, test.resolved)

		err := CheckOwnName(t.Context(), "https://m1.example.com:2379", []string{"--listen-client-urls=https://" + test.listening + ":2379"})
		if (err != nil) != test.isRefused {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
