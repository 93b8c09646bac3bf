package snapshot

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/storage/seal"
)

// A manifest's signature is a separate 64-byte object. It covers the stored bytes of the manifest and uses pure Ed25519
// (RFC 8032). docs/recover-by-hand.md shows how to create keys and check signatures with openssl.

// ReadSignKey reads an unencrypted Ed25519 private key in PKCS #8 form from a PEM file.
func ReadSignKey(name string) (ed25519.PrivateKey, error) {
	data, err := readKeyFile(name)
	if err != nil {
		return nil, err
	}
	return ParseSignKey(name, data)
}

// ParseSignKey is like [ReadSignKey], for the content of a file.
func ParseSignKey(name string, data []byte) (ed25519.PrivateKey, error) {
	blocks, err := findKeys(name, data, textfile.PrivateKey)
	if err != nil {
		return nil, err
	}

	parsed, err := x509.ParsePKCS8PrivateKey(blocks[0])
	if err != nil {
		return nil, invalidKeyError(name, "PKCS #8 private key")
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, invalidKeyError(name, "Ed25519 private key")
	}
	return key, nil
}

// ReadVerifyKeys reads all Ed25519 public keys in a PEM file or in the file of a recovery key. It returns at least one.
func ReadVerifyKeys(name string) ([]ed25519.PublicKey, error) {
	data, err := readKeyFile(name)
	if err != nil {
		return nil, err
	}

	isIdentity := !bytes.Contains(data, []byte("-----BEGIN")) || bytes.Contains(data, []byte("-----BEGIN OPENSSH"))
	if all, _ := seal.FindVerifyKeys(textfile.Decode(data)); len(all) > 0 && isIdentity {
		return all, nil
	}

	blocks, err := findKeys(name, data, textfile.PublicKey)
	if err != nil {
		return nil, err
	}

	var all []ed25519.PublicKey
	for _, der := range blocks {
		parsed, err := x509.ParsePKIXPublicKey(der)
		if err != nil {
			return nil, invalidKeyError(name, "public key")
		}
		key, ok := parsed.(ed25519.PublicKey)
		if !ok {
			return nil, invalidKeyError(name, "Ed25519 public key")
		}
		all = append(all, key)
	}
	return all, nil
}

func readKeyFile(name string) ([]byte, error) {
	data, err := textfile.Read(name)
	if err != nil {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("read key: %w", err))
	}
	return data, nil
}

// findKeys returns the keys of one kind in a file, in DER. It returns at least one.
func findKeys(name string, data []byte, kind string) (all [][]byte, _ error) {
	found, err := textfile.FindPEM(name, data, kind)
	if err != nil {
		return nil, fail.ReplaceHint(err, "%s", advice.Lines(fail.Hint(err), keyHint))
	}

	for block, rest := pem.Decode(found); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, block.Bytes)
	}
	return all, nil
}

var keyHint = advice.Hintf("create a key pair with %s, and %s",
	advice.Command("openssl genpkey -algorithm ed25519 -out sign.pem"), advice.Command("openssl pkey -in sign.pem -pubout -out verify.pem"))

// invalidKeyError returns the error for an invalid key file. It does not quote the file's content, which may be secret.
func invalidKeyError(name, want string) error {
	return fail.WithHint(fail.Usagef("%s is not a valid %s", name, want), "%s", keyHint)
}

// IsNewestSigned reports whether the newest of the listed backups has a signature.
func (c *Catalog) IsNewestSigned(listed []Listing) bool {
	return len(listed) > 0 && c.lastStored(listed).Signed
}

const unsignedHint = "anybody who can write to the store can forge such a backup; to read or delete it anyway, " +
	"run that command with --verify-key none"

// Errors for a required signature that is missing, or that is not valid.
var (
	errUnsigned       = fail.WithHint(errors.New("manifest is not signed"), unsignedHint)
	errWrongSignature = fail.WithHint(fail.Verificationf("manifest is not signed by any of the given keys"), unsignedHint)
)

// LacksSignature reports whether an error is about a manifest whose required signature is missing or invalid.
func LacksSignature(err error) bool {
	return errors.Is(err, errUnsigned) || errors.Is(err, errWrongSignature)
}

// checkSignature checks that one of the keys has signed the manifest.
func checkSignature(keys []ed25519.PublicKey, manifest, signature []byte) error {
	for _, key := range keys {
		if ed25519.Verify(key, manifest, signature) {
			return nil
		}
	}
	return errWrongSignature
}
