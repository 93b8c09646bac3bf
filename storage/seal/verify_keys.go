package seal

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
)

// An identity file can name the public keys that verify the signatures of the backups. Each is a comment, so age still reads
// the file. The key is written as the middle line of its PEM file, so openssl reads it too.

const verifyKeyLabel = "etcdha verify key:"

// verifyKeyPrefix is the beginning of every Ed25519 SubjectPublicKeyInfo (RFC 8410), in base64. The key itself follows.
const verifyKeyPrefix = "MCowBQYDK2VwAyEA"

// verifyKey has a fixed length, so it is found even if a password manager has joined the lines of the file.
var verifyKey = regexp.MustCompile(verifyKeyPrefix + `([A-Za-z0-9+/]{43})`)

// VerifyKeyPEM returns a public key as a PEM file.
func VerifyKeyPEM(key ed25519.PublicKey) []byte {
	return []byte("-----BEGIN PUBLIC KEY-----\n" + encodeVerifyKey(key) + "\n-----END PUBLIC KEY-----\n")
}

func encodeVerifyKey(key ed25519.PublicKey) string {
	return verifyKeyPrefix + base64.StdEncoding.EncodeToString(key)
}

// VerifyKeyLines returns the lines that name public keys in an identity file.
func VerifyKeyLines(keys []ed25519.PublicKey) (lines string) {
	for _, key := range keys {
		lines += "# " + verifyKeyLabel + " " + encodeVerifyKey(key) + "\n"
	}
	return lines
}

// FindVerifyKeys returns the Ed25519 public keys in an identity file or a PEM file. A damaged key is an error, because
// ignoring it could turn off the check of signatures.
func FindVerifyKeys(text []byte) (all []ed25519.PublicKey, _ error) {
	for _, found := range verifyKey.FindAllSubmatch(text, -1) {
		key, _ := base64.RawStdEncoding.DecodeString(string(found[1])) // the expression matches only base64
		all = append(all, key)
	}

	if len(all) < max(bytes.Count(text, []byte(verifyKeyLabel)), bytes.Count(text, []byte(verifyKeyPrefix))) {
		return nil, fail.WithHint(errors.New("its verify key is damaged"),
			"a verify key begins with %s, and has 60 characters on one line", verifyKeyPrefix)
	}
	return all, nil
}

// VerifyKeys returns the public keys that the identity files name. It prompts for the passphrase of an encrypted file. If
// mayPrompt is false, it skips such a file, which then cannot decrypt anything either. ids may be nil.
func (ids *Identities) VerifyKeys(mayPrompt bool) ([]ed25519.PublicKey, error) {
	if ids == nil {
		return nil, nil
	}

	files := slices.Clone(ids.files)
	for _, id := range ids.all {
		if locked, ok := id.(*lockedFile); ok && mayPrompt {
			if err := locked.open(); err != nil {
				return nil, err
			}
			files = append(files, identityFile{locked.name, locked.plain})
		}
	}

	var all []ed25519.PublicKey
	for _, f := range files {
		keys, err := FindVerifyKeys(f.content)
		if err != nil {
			return nil, fmt.Errorf("identity file %s: %w", f.name, err)
		}
		all = append(all, keys...)
	}
	return all, nil
}
