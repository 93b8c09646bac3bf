package textfile

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// Kinds of PEM blocks.
const (
	Certificate = "CERTIFICATE"
	PrivateKey  = "PRIVATE KEY" // also matches types with an algorithm, such as "RSA PRIVATE KEY"
	PublicKey   = "PUBLIC KEY"

	protectedKey = "ENCRYPTED PRIVATE KEY"
)

var names = map[string]string{Certificate: "certificate", PrivateKey: "private key", PublicKey: "public key"}

// PEM reads a file and returns its PEM blocks of the given kind; see [FindPEM].
func PEM(name, kind string) ([]byte, error) {
	data, err := Read(name)
	if err != nil {
		return nil, fail.As(fail.ErrUsage, err)
	}
	return FindPEM(name, data, kind)
}

// FindPEM returns the PEM blocks of the given kind in the content of a file. The content may be PEM or DER, and may be
// base64-encoded as in a Secret or a kubeconfig. Errors name the expected and actual formats, but never quote the content.
func FindPEM(name string, data []byte, kind string) ([]byte, error) {
	var found bytes.Buffer
	var others []string
	for _, b := range blocks(data) {
		isWanted := b.Type == kind || kind == PrivateKey && strings.HasSuffix(b.Type, " "+kind)
		if isWanted && b.Type != protectedKey && b.Headers["DEK-Info"] == "" {
			_ = pem.Encode(&found, b) // cannot fail, because the headers came from pem.Decode
			continue
		}

		if b.Headers["DEK-Info"] != "" {
			b.Type = protectedKey
		}
		others = append(others, b.Type)
	}

	if found.Len() > 0 {
		return found.Bytes(), nil
	}
	return nil, fail.As(fail.ErrUsage, notFound(name, kind, others, len(bytes.TrimSpace(data)) == 0))
}

// notFound builds the error for a file that has no block of the required kind.
func notFound(name, kind string, others []string, empty bool) error {
	switch {
	case empty:
		return fmt.Errorf("%s is empty, but should contain a %s", name, names[kind])
	case kind == PrivateKey && slices.Contains(others, protectedKey):
		return fail.WithHint(fmt.Errorf("the key in %s is protected by a password", name),
			"write a copy of the key without a password: %s", advice.Commandf("(umask 077; openssl pkey -in %s -out NEW)", text.Quote(name)))
	case len(others) > 0:
		return fmt.Errorf("%s has no %s; it contains: %s", name, names[kind], strings.ToLower(strings.Join(others, ", ")))
	}
	return fail.WithHint(fmt.Errorf("%s has no %s in PEM or DER", name, names[kind]),
		"in PEM, BEGIN and END each need a line of their own, without an indent; convert other formats, such as PKCS #12, with openssl")
}

// blocks parses the content of a file into PEM blocks. The content may be PEM, DER, or either of them in base64.
func blocks(data []byte) []*pem.Block {
	readable := Decode(data)
	if inner, err := base64.StdEncoding.DecodeString(string(bytes.Join(bytes.Fields(readable), nil))); err == nil && len(inner) > 0 {
		return blocks(inner)
	}

	var found []*pem.Block
	for b, rest := pem.Decode(readable); b != nil; b, rest = pem.Decode(rest) {
		found = append(found, b)
	}
	if len(found) == 0 {
		return parseDER(data)
	}
	return found
}

// parseDER converts DER data to PEM blocks. It returns nil if it does not recognise the data.
func parseDER(data []byte) []*pem.Block {
	if certs, err := x509.ParseCertificates(data); err == nil && len(certs) > 0 {
		var found []*pem.Block
		for _, c := range certs {
			found = append(found, &pem.Block{Type: Certificate, Bytes: c.Raw})
		}
		return found
	}

	_, pkcs8 := x509.ParsePKCS8PrivateKey(data)
	_, pkcs1 := x509.ParsePKCS1PrivateKey(data)
	_, sec1 := x509.ParseECPrivateKey(data)
	_, public := x509.ParsePKIXPublicKey(data)

	forms := []struct {
		kind string
		err  error
	}{
		{PrivateKey, pkcs8},
		{"RSA " + PrivateKey, pkcs1},
		{"EC " + PrivateKey, sec1},
		{PublicKey, public},
	}
	for _, form := range forms {
		if form.err == nil {
			return []*pem.Block{{Type: form.kind, Bytes: data}}
		}
	}
	return nil
}
