package etcdclient_test

import (
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

func TestKeptCertificatesOutliveTheirFiles(t *testing.T) {
	ca := pkitest.New(t)
	cert, key := ca.Issue(t, "client")
	plain := etcdclient.Config{Endpoints: []string{"https://127.0.0.1:2379"}, CACert: ca.File, Cert: cert, Key: key}
	kept := etcdclient.KeepCertificates(plain)
	for _, name := range []string{ca.File, cert, key} {
		expect.NoError(t, os.Remove(name))
	}

	expect.NoError(t, kept.Check())
	config, err := kept.TLS()
	expect.NoError(t, err)
	pair, err := config.GetClientCertificate(nil)
	expect.NoError(t, err)
	expect.Contains(t, pair.Leaf.Subject.CommonName, "client")
	if config.RootCAs == nil {
		t.Error("the CA is lost")
	}

	expect.Contains(t, etcdclient.KeepCertificates(plain).Check(), "read CA")
	kept.Key += ".other"
	expect.Contains(t, kept.Check(), kept.Key)
}
