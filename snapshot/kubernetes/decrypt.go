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

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// A Decrypter decrypts the values that kube-apiserver encrypts at rest. The zero value has no keys.
type Decrypter struct {
	file string // path of the EncryptionConfiguration
	keys []storageKey

	plugins      []string // names of KMS plugins
	refusesPlain bool     // true if kube-apiserver cannot read unencrypted Secrets
}

// storageKey is an encryption key from an EncryptionConfiguration.
type storageKey struct {
	prefix      string // prefix of the values encrypted with this key
	open        func(sealed, etcdKey []byte) ([]byte, error)
	file        string
	fingerprint string
}

// ciphers maps a provider name to a constructor, which returns the decryption function for a key. The ciphers match
// kube-apiserver's providers (k8s.io/apiserver/pkg/storage/value/encrypt).
var ciphers = map[string]func(secret []byte) (open func(sealed, etcdKey []byte) ([]byte, error), err error){
	"aescbc": aesCBC, "aesgcm": aesGCM, "secretbox": secretBox,
}

const (
	encryptedPrefix = "k8s:enc:"
	kmsProvider     = "kms"
)

// otherKeysHint says where to find a key that was rotated.
var otherKeysHint = advice.Hintf("use the --encryption-config file that was in use when the object was written\n"+
	"if a backup of that time includes the file, print it: %s", advice.Command("etcdha restore files ID --print FILE"))

// Decrypt returns the plaintext of the value stored under an etcd key. An unencrypted value is returned unchanged.
func (d *Decrypter) Decrypt(key, value []byte) ([]byte, error) {
	if !bytes.HasPrefix(value, []byte(encryptedPrefix)) {
		return value, nil
	}

	plain, _, keyErr := d.open(key, value)
	if plain != nil {
		return plain, nil
	}
	if keyErr != nil {
		return nil, fail.WithHint(fmt.Errorf("decrypt: %w", keyErr), "%s", otherKeysHint)
	}

	provider, name := keyOf(value)
	if provider == kmsProvider {
		return nil, fail.WithHint(fail.Usagef("encrypted by the KMS plugin %q, which only kube-apiserver can call", name),
			"restore the snapshot into a new cluster whose kube-apiserver has the plugin, and read the objects there")
	}
	if d.file != "" {
		return nil, fail.WithHint(fail.Usagef("encrypted with key %q (provider %s), which is missing from %s", name, provider,
			d.file), "%s", otherKeysHint)
	}
	return nil, fail.WithHint(fail.Usagef("encrypted with key %q (provider %s)", name, provider),
		"set --encryption-config to the file that kube-apiserver uses as --encryption-provider-config")
}

// open decrypts a value, and also returns the encryption key that worked. The error is set if keys with the right name
// exist, but none works. All results are nil if d has no key with that name.
func (d *Decrypter) open(key, value []byte) (_ []byte, with *storageKey, keyErr error) {
	for i, k := range d.keys {
		sealed, ok := bytes.CutPrefix(value, []byte(k.prefix))
		if !ok {
			continue
		}

		plain, err := k.open(sealed, key)
		// Also check the format of the plaintext, because a wrong key can produce valid padding by chance.
		if err == nil && isStored(plain) {
			return plain, &d.keys[i], nil
		}
		keyErr = cmp.Or(err, errWrongKey) // like kube-apiserver, try the other keys with this name
	}

	return nil, nil, keyErr
}

// keyPrefix matches the provider and key name at the start of an encrypted value. The name can contain colons, because
// k3s appends a timestamp to the names of rotated keys.
var keyPrefix = regexp.MustCompile(`^` + encryptedPrefix + `(\w+):\w+:([^:[:cntrl:]]*(?::\d\d:\d\d(?:Z|[+-]\d\d:\d\d))?):`)

// keyOf returns the provider and key name from the prefix of an encrypted value. It never returns any other part of the value.
func keyOf(value []byte) (provider, name string) {
	found := keyPrefix.FindSubmatch(value[:min(len(value), 512)])
	if found == nil {
		return "unknown", "unknown"
	}
	return string(found[1]), string(found[2])
}

// isStored reports whether a value starts like an unencrypted Kubernetes object: as protobuf, CBOR or JSON.
func isStored(value []byte) bool {
	return bytes.HasPrefix(value, protobufPrefix) || bytes.HasPrefix(value, cborPrefix) || bytes.HasPrefix(value, []byte("{"))
}

var errWrongKey = errors.New("the encryption key does not match")

func aesCBC(secret []byte) (func(sealed, etcdKey []byte) ([]byte, error), error) {
	block, err := aes.NewCipher(secret)
	return func(sealed, _ []byte) ([]byte, error) {
		if len(sealed) < 2*aes.BlockSize || len(sealed)%aes.BlockSize != 0 {
			return nil, errWrongKey
		}

		plain := make([]byte, len(sealed)-aes.BlockSize)
		cipher.NewCBCDecrypter(block, sealed[:aes.BlockSize]).CryptBlocks(plain, sealed[aes.BlockSize:])

		padding := int(plain[len(plain)-1]) // in PKCS #7, each padding byte holds the length of the padding
		if padding == 0 || padding > aes.BlockSize || !bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(padding)}, padding)) {
			return nil, errWrongKey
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
			return nil, errWrongKey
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
			return nil, errWrongKey
		}

		nonce := [24]byte(sealed)
		plain, ok := secretbox.Open(nil, sealed[24:], &nonce, &key)
		if !ok {
			return nil, errWrongKey
		}
		return plain, nil
	}, nil
}
