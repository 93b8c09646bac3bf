package kubernetes

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"regexp"

	"golang.org/x/crypto/nacl/secretbox"

	"github.com/etcdha/etcdha/internal/fail"
)

// A Decrypter decrypts the values that kube-apiserver encrypts at rest. The zero value knows no key.
type Decrypter struct {
	file string // that has the keys
	keys []storageKey

	plugins      []string // names of KMS plugins
	refusesPlain bool     // kube-apiserver does not read Secrets that are not encrypted
}

// storageKey is a key of an EncryptionConfiguration.
type storageKey struct {
	prefix      string // of the values that it encrypts
	open        func(sealed, etcdKey []byte) ([]byte, error)
	file        string
	fingerprint string
}

// ciphers make the function that decrypts with a key, as the providers of kube-apiserver do (package
// k8s.io/apiserver/pkg/storage/value/encrypt).
var ciphers = map[string]func(secret []byte) (open func(sealed, etcdKey []byte) ([]byte, error), err error){
	"aescbc": aesCBC, "aesgcm": aesGCM, "secretbox": secretBox,
}

const (
	encryptedPrefix = "k8s:enc:"
	kmsProvider     = "kms"
)

// Decrypt returns the plain value of a key of etcd. A value that is not encrypted is returned as it is.
func (d *Decrypter) Decrypt(key, value []byte) ([]byte, error) {
	if !bytes.HasPrefix(value, []byte(encryptedPrefix)) {
		return value, nil
	}
	plain, _, wrong := d.open(key, value)
	if plain != nil {
		return plain, nil
	}
	if wrong != nil {
		return nil, fail.WithHint(fmt.Errorf("decrypt: %w", wrong),
			"use the --encryption-config file that was in use when the snapshot was taken")
	}
	provider, name := keyOf(value)
	if provider == kmsProvider {
		return nil, fail.WithHint(fail.Usagef("encrypted by the KMS plugin %q, which only kube-apiserver can call", name),
			"restore the snapshot into a new cluster whose kube-apiserver has the plugin, and read the objects there")
	}
	if d.file != "" {
		return nil, fail.WithHint(fail.Usagef("encrypted with key %q (provider %s), which is missing from %s", name, provider,
			d.file), "use the --encryption-config file that was in use when the snapshot was taken")
	}
	return nil, fail.WithHint(fail.Usagef("encrypted with key %q (provider %s)", name, provider),
		"set --encryption-config to the file that kube-apiserver uses as --encryption-provider-config")
}

// open decrypts an encrypted value. All results are nil if no key has its name.
func (d *Decrypter) open(key, value []byte) (_ []byte, with *storageKey, wrong error) {
	for i, k := range d.keys {
		sealed, ok := bytes.CutPrefix(value, []byte(k.prefix))
		if !ok {
			continue
		}
		plain, err := k.open(sealed, key)
		if err == nil && isStored(plain) { // by chance, a wrong key gives a valid padding
			return plain, &d.keys[i], nil
		}
		wrong = cmp.Or(err, errSealed) // kube-apiserver also tries the other keys of this name
	}
	return nil, nil, wrong
}

// keyPrefix matches the provider and the name of a key. k3s ends the names of rotated keys with a time, which has colons.
var keyPrefix = regexp.MustCompile(`^` + encryptedPrefix + `(\w+):\w+:([^:[:cntrl:]]*(?::\d\d:\d\d(?:Z|[+-]\d\d:\d\d))?):`)

// keyOf returns the key that an encrypted value names, and nothing of the rest of the value.
func keyOf(value []byte) (provider, name string) {
	found := keyPrefix.FindSubmatch(value[:min(len(value), 512)])
	if found == nil {
		return "unknown", "unknown"
	}
	return string(found[1]), string(found[2])
}

// isStored reports whether a value has one of the forms in which kube-apiserver stores objects.
func isStored(value []byte) bool {
	return bytes.HasPrefix(value, protobufPrefix) || bytes.HasPrefix(value, cborPrefix) || bytes.HasPrefix(value, []byte("{"))
}

var errSealed = errors.New("the encryption key does not match")

func aesCBC(secret []byte) (func(sealed, etcdKey []byte) ([]byte, error), error) {
	block, err := aes.NewCipher(secret)
	return func(sealed, _ []byte) ([]byte, error) {
		if len(sealed) < 2*aes.BlockSize || len(sealed)%aes.BlockSize != 0 {
			return nil, errSealed
		}
		plain := make([]byte, len(sealed)-aes.BlockSize)
		cipher.NewCBCDecrypter(block, sealed[:aes.BlockSize]).CryptBlocks(plain, sealed[aes.BlockSize:])
		padding := int(plain[len(plain)-1]) // PKCS #7: each byte of the padding is its length
		if padding == 0 || padding > aes.BlockSize || !bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(padding)}, padding)) {
			return nil, errSealed
		}
		return plain[:len(plain)-padding], nil
	}, err
}

func aesGCM(secret []byte) (func(sealed, etcdKey []byte) ([]byte, error), error) {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	return func(sealed, etcdKey []byte) ([]byte, error) {
		if len(sealed) < gcm.NonceSize() {
			return nil, errSealed
		}
		return gcm.Open(nil, sealed[:gcm.NonceSize()], sealed[gcm.NonceSize():], etcdKey)
	}, err
}

func secretBox(secret []byte) (func(sealed, etcdKey []byte) ([]byte, error), error) {
	if len(secret) != 32 {
		return nil, fmt.Errorf("the key is %d bytes long, but must be 32 bytes", len(secret))
	}
	key := [32]byte(secret)
	return func(sealed, _ []byte) ([]byte, error) {
		if len(sealed) < 24 {
			return nil, errSealed
		}
		nonce := [24]byte(sealed)
		plain, ok := secretbox.Open(nil, sealed[24:], &nonce, &key)
		if !ok {
			return nil, errSealed
		}
		return plain, nil
	}, nil
}
