package textfile_test

import (
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/textfile"
)

// A certificate and its key are read in every documented form.
func TestFormsOfACertificate(t *testing.T) {
	cert, key := certificate(t)
	encoded := func(data []byte) []byte { return []byte(base64.StdEncoding.EncodeToString(data) + "\n") }
	der := func(data []byte) []byte {
		block, _ := pem.Decode(data)
		return block.Bytes
	}
	replaced := func(old, new string) func([]byte) []byte {
		return func(data []byte) []byte { return bytes.ReplaceAll(data, []byte(old), []byte(new)) }
	}

	for name, form := range map[string]func([]byte) []byte{
		"PEM":                       func(data []byte) []byte { return data },
		"DER":                       der,
		"PEM in base64, a Secret":   encoded,
		"DER in base64, no borders": func(data []byte) []byte { return encoded(der(data)) },
		"byte-order mark":           func(data []byte) []byte { return append([]byte("\ufeff"), data...) },
		"UTF-16":                    inUTF16,
		"lines of Windows":          replaced("\n", "\r\n"),
		"text before it":            func(data []byte) []byte { return append([]byte("Certificate:\n    Data:\n"), data...) },
		"both in one file":          func([]byte) []byte { return append(bytes.Clone(cert), key...) },
	} {
		t.Run(name, func(t *testing.T) {
			gotCert, err := textfile.PEM(write(t, form(cert)), textfile.Certificate)
			if err != nil {
				t.Fatal(err)
			}
			gotKey, err := textfile.PEM(write(t, form(key)), textfile.PrivateKey)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := tls.X509KeyPair(gotCert, gotKey); err != nil {
				t.Error(err)
			}
		})
	}
}

// Other files are refused with what they are, and what is needed. Nothing of their content is repeated.
func TestInvalidPEMFilesAreExplained(t *testing.T) {
	cert, key := certificate(t)
	block, _ := pem.Decode(key)
	block.Headers = map[string]string{"Proc-Type": "4,ENCRYPTED", "DEK-Info": "AES-256-CBC,00"}
	for _, c := range []struct {
		name, kind string
		data       []byte
		want, hint string
	}{
		{"an empty file", textfile.Certificate, []byte("\n"), "is empty, but should contain a certificate", ""},
		{"a key", textfile.Certificate, key, "has no certificate; it contains: private key", ""},
		{"a certificate", textfile.PrivateKey, cert, "has no private key; it contains: certificate", ""},
		{"a key with a password", textfile.PrivateKey, pem.EncodeToMemory(block), "is protected by a password", "openssl pkey -in"},
		{"lost line breaks", textfile.PrivateKey, bytes.ReplaceAll(key, []byte("\n"), nil), "no private key in PEM", "a line of their own"},
		{"something else", textfile.PrivateKey, []byte("hunter2"), "has no private key in PEM or DER", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			name := write(t, c.data)
			_, err := textfile.PEM(name, c.kind)
			expect.Contains(t, err, name, c.want)
			expect.Contains(t, fail.Hint(err), c.hint)
			if err != nil && strings.Contains(err.Error(), "hunter") {
				t.Error("the error contains the content")
			}
		})
	}
}

func certificate(t *testing.T) (cert, key []byte) {
	t.Helper()
	certFile, keyFile := pkitest.New(t).Issue(t, "test")
	cert, err := os.ReadFile(certFile)
	if err == nil {
		key, err = os.ReadFile(keyFile)
	}
	if err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func write(t *testing.T, data []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func inUTF16(text []byte) []byte {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(string(text))) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return out
}
