package clusterkeys

import (
	"bytes"
	"crypto"
	"encoding/pem"
	"errors"
	"testing"

	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"
)

func newCA(t *testing.T) (certificate, key []byte) {
	t.Helper()
	key, err := keyutil.MakeEllipticPrivateKeyPEM()
	parsed, parseErr := keyutil.ParsePrivateKeyPEM(key)
	if err := errors.Join(err, parseErr); err != nil {
		t.Fatal(err)
	}
	ca, err := cert.NewSelfSignedCACert(cert.Config{CommonName: "ca"}, parsed.(crypto.Signer))
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw}), key
}

func TestKeysAreJudgedByTheirContent(t *testing.T) {
	ca, key := newCA(t)
	other, otherKey := newCA(t)
	windows := append([]byte("\ufeff"), bytes.ReplaceAll(key, []byte("\n"), []byte("\r\n"))...)
	type files = map[string][]byte

	for name, c := range map[string]struct {
		files files
		want  Set
	}{
		"cfssl":            {files{"/k/ca.pem": ca, "/k/ca-key.pem": windows, "/k/service-account-key.pem": otherKey}, "ca,service-accounts"},
		"k3s":              {files{"/k3s/server/token": []byte("x")}, "ca,service-accounts"},
		"Kubespray's etcd": {files{"/etc/ssl/etcd/ssl/ca.pem": ca, "/etc/ssl/etcd/ssl/ca-key.pem": key}, EtcdCA},
		"no keys":          {files{"/k/ca.crt": ca, "/k/sa.key": {}}, None},
		"another CA's key": {files{"/k/ca.crt": ca, "/k/ca.key": otherKey, "/k/etcd/ca.crt": other}, None},
		"an external CA":   {files{"/k/ca.crt": ca, "/k/apiserver.key": otherKey}, CA},
	} {
		if got := In(c.files); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
