package snapshot

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// A manifest's signature is a separate 64-byte object. It covers the stored bytes of the manifest and uses pure Ed25519
// (RFC 8032). docs/recover-by-hand.md shows how to create keys and check signatures with openssl.

// ReadSignKey reads an unencrypted Ed25519 private key in PKCS #8 form from a PEM file.
func ReadSignKey(name string) (ed25519.PrivateKey, error) {
	der, err := readKey(name, textfile.PrivateKey)
	if err != nil {
		return nil, err
	}

	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, invalidKeyError(name, "PKCS #8 private key")
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, invalidKeyError(name, "Ed25519 private key")
	}
	return key, nil
}

// ReadVerifyKey reads an Ed25519 public key in SubjectPublicKeyInfo form from a PEM file.
func ReadVerifyKey(name string) (ed25519.PublicKey, error) {
	der, err := readKey(name, textfile.PublicKey)
	if err != nil {
		return nil, err
	}

	parsed, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, invalidKeyError(name, "public key")
	}
	key, ok := parsed.(ed25519.PublicKey)
	if !ok {
		return nil, invalidKeyError(name, "Ed25519 public key")
	}
	return key, nil
}

func readKey(name, kind string) ([]byte, error) {
	data, err := textfile.Read(name)
	if err != nil {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("read key: %w", err))
	}

	found, err := textfile.FindPEM(name, data, kind)
	if err != nil {
		return nil, fail.WithHint(err, "%s", keyHint)
	}
	block, _ := pem.Decode(found)
	return block.Bytes, nil
}

const keyHint = "create a key pair with openssl genpkey -algorithm ed25519 -out sign.pem, " +
	"and openssl pkey -in sign.pem -pubout -out verify.pem"

// invalidKeyError returns the error for an invalid key file. It does not quote the file's content, which may be secret.
func invalidKeyError(name, want string) error {
	return fail.WithHint(fail.Usagef("%s is not a valid %s", name, want), "%s", keyHint)
}

// errUnsigned means that a signature is required and missing.
var errUnsigned = errors.New("manifest is not signed")

// checkSignature checks that one of the keys has signed the manifest.
func checkSignature(keys []ed25519.PublicKey, manifest, signature []byte) error {
	for _, key := range keys {
		if ed25519.Verify(key, manifest, signature) {
			return nil
		}
	}
	return fail.Verificationf("manifest is not signed by any of the given keys")
}
