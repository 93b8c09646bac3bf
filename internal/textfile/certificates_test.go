package textfile_test

import (
	"encoding/pem"
	"os"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/textfile"
)

func TestCertificatesAmongOtherBlocks(t *testing.T) {
	certFile, keyFile := pkitest.New(t).Issue(t, "client")
	cert, err := os.ReadFile(certFile)
	expect.NoError(t, err)
	key, err := os.ReadFile(keyFile)
	expect.NoError(t, err)
	malformed := pem.EncodeToMemory(&pem.Block{Type: textfile.Certificate, Bytes: []byte("cut off")})

	for name, test := range map[string]struct {
		data  []byte
		count int
		fails bool
	}{
		"empty":           {nil, 0, false},
		"only a key":      {key, 0, false},
		"the key first":   {slices.Concat(key, cert), 1, false},
		"a chain":         {slices.Concat(cert, key, cert), 2, false},
		"a malformed one": {slices.Concat(malformed, cert), 1, true},
	} {
		found, err := textfile.ParseCertificates(test.data)
		if len(found) != test.count || (err != nil) != test.fails {
			t.Errorf("%s: %d certificates, error %v", name, len(found), err)
		}
	}
}
