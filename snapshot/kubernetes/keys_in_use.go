package kubernetes

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// KeyUse describes the objects that are encrypted with one key.
type KeyUse struct {
	Name    string // "provider:name", from the prefix of the encrypted values
	IsKMS   bool   // true if a KMS plugin holds the key
	Objects int64
	Unread  int64 // number of objects that the given key files cannot decrypt
	Differs bool  // true if the given key files have a key with this name, but it is not the key that was used

	Fingerprints []string // fingerprints of the keys that decrypted objects
	File         string   // file that holds the last key in Fingerprints
}

// Identity is the name of the provider that reads unencrypted objects. A [Keyring] contains this name if its
// kube-apiserver can read unencrypted Secrets.
const Identity = "identity"

// A Keyring holds the fingerprints of a kube-apiserver's encryption keys, by [KeyUse.Name]. Unlike the keys, it is safe
// to send to another host. A nil Keyring means that the keys are unknown.
type Keyring map[string][]string

// Keyring describes the keys of d.
func (d *Decrypter) Keyring() Keyring {
	ring := make(Keyring)
	if !d.refusesPlain {
		ring[Identity] = nil
	}

	for _, k := range d.keys {
		provider, name := keyOf([]byte(k.prefix))
		ring[provider+":"+name] = append(ring[provider+":"+name], k.fingerprint)
	}

	for _, plugin := range d.plugins {
		_, name := keyOf([]byte(encryptedPrefix + kmsProvider + ":v1:" + plugin + ":"))
		ring[kmsProvider+":"+name] = nil
	}

	return ring
}

// Lacks reports whether the keyring is known to lack the encryption key described by u. This is the case if the keyring has
// no entry for u.Name, or if that entry lacks one of u.Fingerprints, which [TryKeys] has filled in.
func (r Keyring) Lacks(u KeyUse) bool {
	provider, _, _ := strings.Cut(u.Name, ":")
	isKnown := u.IsKMS || provider == Identity || ciphers[provider] != nil
	if r == nil || !isKnown {
		return false
	}

	own, hasName := r[u.Name]
	return !hasName || slices.ContainsFunc(u.Fingerprints, func(f string) bool { return !slices.Contains(own, f) })
}

// maxKeys limits the number of distinct key names that are tracked, to bound memory use. Further keys are counted together.
const maxKeys = 64

// TryKeys returns the encryption keys that a db uses, ordered by name. It tries to decrypt the current value of every
// object with the keys in files, which maps paths to file contents.
//
// Trying one object per key name would not be enough: two apiservers or two resources can use the same name for different keys.
func TryKeys(ctx context.Context, db *dbfile.File, files map[string][]byte) ([]KeyUse, error) {
	configs, err := bootstrapConfigs(ctx, db, files)
	if err != nil {
		return nil, err
	}

	d := new(Decrypter)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		d.addKeys(name, files[name])
	}
	for _, config := range configs {
		d.addKeys("", config)
	}

	uses := make(map[string]KeyUse)
	err = db.ForEachLive(ctx, func(r dbfile.Record) error {
		if bytes.HasPrefix(r.Value, []byte(encryptedPrefix)) {
			d.try(r, uses)
		}
		return nil
	})

	var sorted []KeyUse
	for _, name := range slices.Sorted(maps.Keys(uses)) {
		sorted = append(sorted, uses[name])
	}
	return sorted, err
}

// PlainSecrets counts the unencrypted Secrets in a db. It returns the count in a KeyUse whose name is [Identity], the
// provider with which kube-apiserver reads unencrypted objects. prefix is kube-apiserver's key prefix, and must end with a
// slash.
func PlainSecrets(ctx context.Context, db *dbfile.File, prefix string) (KeyUse, error) {
	use := KeyUse{Name: Identity}
	secrets := []byte(prefix + "secrets/")
	err := db.ForEachLive(ctx, func(r dbfile.Record) error {
		if bytes.HasPrefix(r.Key, secrets) && isStored(r.Value) {
			use.Objects++
		}
		return nil
	})
	return use, err
}

// try attempts to decrypt a record, and records the outcome in uses.
func (d *Decrypter) try(r dbfile.Record, uses map[string]KeyUse) {
	provider, name := keyOf(r.Value)
	name = provider + ":" + name
	isKMS := provider == kmsProvider
	if _, known := uses[name]; !known && len(uses) >= maxKeys {
		name = "(others)"
		isKMS = false
	}

	use := uses[name]
	use.Name = name
	use.IsKMS = isKMS
	use.Objects++
	if _, key, keyErr := d.open(r.Key, r.Value); key == nil {
		use.Unread++
		use.Differs = use.Differs || keyErr != nil
	} else if !slices.Contains(use.Fingerprints, key.fingerprint) {
		use.Fingerprints = append(use.Fingerprints, key.fingerprint)
		use.File = key.file
	}
	uses[name] = use
}

// addKeys adds the keys of a file if it is a valid EncryptionConfiguration.
func (d *Decrypter) addKeys(file string, content []byte) {
	// Skip unrelated files, because parsing a large file takes a lot of memory. Ignoring zero bytes makes the search
	// work for UTF-16, too.
	if !bytes.Contains(bytes.ReplaceAll(content, []byte{0}, nil), []byte("EncryptionConfig")) {
		return
	}

	if found, err := parseEncryptionConfig(file, content); err == nil {
		d.keys = append(d.keys, found.keys...)
	}
}

// KeysIn returns a Decrypter with the keys in a file's content. The Decrypter has no keys if the content is not an
// EncryptionConfiguration.
func KeysIn(content []byte) *Decrypter {
	d := new(Decrypter)
	d.addKeys("", content)
	return d
}
