package etcdclient_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

func TestDialRefusesInvalidOptions(t *testing.T) {
	a := pkitest.New(t)
	cert, key := a.Issue(t, "client")
	_, otherKey := a.Issue(t, "other")
	missing := filepath.Join(t.TempDir(), "missing")
	garbage := filepath.Join(t.TempDir(), "garbage")
	if err := os.WriteFile(garbage, []byte("no PEM"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name   string
		config etcdclient.Config
		want   string
	}{
		{"no CA file", etcdclient.Config{CACert: missing}, "read CA: stat " + missing + ": no such file or directory"},
		{
			"no certificate file",
			etcdclient.Config{Cert: missing, Key: key},
			"read client certificate: stat " + missing + ": no such file or directory",
		},
		{
			"no key file",
			etcdclient.Config{Cert: cert, Key: missing},
			"read key of the client certificate: stat " + missing + ": no such file or directory",
		},
		{"none of its files", etcdclient.Config{CACert: missing + "-1", Cert: missing + "-2", Key: missing + "-3"},
			"read CA: stat " + missing + "-1: no such file or directory; read client certificate: stat " + missing +
				"-2: no such file or directory; read key of the client certificate: stat " + missing + "-3: no such file or directory"},
		{"certificate without key", etcdclient.Config{Cert: cert}, "a client certificate and its key must be set together"},
		{"key without certificate", etcdclient.Config{CACert: a.File, Key: key}, "a client certificate and its key must be set together"},
		{"key of another", etcdclient.Config{Cert: cert, Key: otherKey},
			"cannot use the client certificate " + cert + " with the private key " + otherKey +
				": tls: private key does not match public key"},
		{"no certificate in it", etcdclient.Config{Cert: garbage, Key: key}, garbage + " has no certificate in PEM or DER"},
	} {
		t.Run(c.name, func(t *testing.T) {
			client, err := c.config.Dial("https://127.0.0.1:2379")
			if client != nil {
				t.Fatalf("dial: got a client, want the error %s", c.want)
			}
			if err == nil || err.Error() != c.want {
				t.Fatalf("dial: got the error %v, want %s", err, c.want)
			}
			if !errors.Is(err, fail.ErrUsage) {
				t.Errorf("%v is not %v", err, fail.ErrUsage)
			}
		})
	}

	if _, err := (etcdclient.Config{CACert: missing}).Dial("https://127.0.0.1:2379"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v is not %v", err, fs.ErrNotExist)
	}
}

// On a control-plane node of kubeadm, no flags are needed.
func TestKubeadm(t *testing.T) {
	for _, c := range []struct {
		name  string
		files []string
		want  string // name of the certificate; "" if this is not such a node
	}{
		{
			"a stacked member",
			[]string{"ca.crt", "ca.key", "server.crt", "server.key", "peer.crt", "peer.key", "healthcheck-client.crt", "healthcheck-client.key"},
			"healthcheck-client",
		},
		{"no healthcheck client", []string{"ca.crt", "server.crt", "server.key", "peer.crt", "peer.key"}, "server"},
		{"half a healthcheck client", []string{"ca.crt", "server.crt", "server.key", "healthcheck-client.crt"}, "server"},
		{"an external etcd", []string{"ca.crt", "../apiserver-etcd-client.crt", "../apiserver-etcd-client.key"}, "../apiserver-etcd-client"},
		{"peers only", []string{"ca.crt", "peer.crt", "peer.key"}, ""},
		{"no CA", []string{"server.crt", "server.key", "healthcheck-client.crt", "healthcheck-client.key"}, ""},
		{"a worker", nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			pki := t.TempDir()
			dir := filepath.Join(pki, "etcd")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			for _, name := range c.files {
				if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var want etcdclient.Config
			if c.want != "" {
				want = etcdclient.Config{
					Endpoints: []string{"https://127.0.0.1:2379"},
					CACert:    filepath.Join(dir, "ca.crt"),
					Cert:      filepath.Join(dir, c.want+".crt"),
					Key:       filepath.Join(dir, c.want+".key"),
				}
			}
			if is, ok := etcdclient.Kubeadm(pki); ok != (c.want != "") {
				t.Errorf("found %+v, %t; want %+v", is, ok, want)
			} else if diff := cmp.Diff(want, is, cmp.AllowUnexported(want)); diff != "" {
				t.Errorf("configuration (-want +got):\n%s", diff)
			}
		})
	}
	if is, ok := etcdclient.Kubeadm(filepath.Join(t.TempDir(), "missing")); ok || !reflect.DeepEqual(is, etcdclient.Config{}) {
		t.Errorf("without a PKI directory: %+v", is)
	}
}
