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
	Name    string // "provider:name", as the values have it
	IsKMS   bool   // only a plugin has the key
	Objects int64
	Unread  int64 // objects that the files do not decrypt
	Differs bool  // the files have another key under this name

	Fingerprints []string // of the keys that have decrypted objects
	File         string   // that has the last of them
}

// Identity is the provider that reads objects which are not encrypted. A [Keyring] has it like a key, for Secrets.
const Identity = "identity"

// A Keyring has the fingerprints of the keys of a kube-apiserver, by [KeyUse.Name]. It can leave its host, unlike the keys.
// A nil Keyring is unknown.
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

// Lacks reports whether a key is known to be missing: its name is, or a key with which [TryKeys] has decrypted an object.
func (r Keyring) Lacks(u KeyUse) bool {
	provider, _, _ := strings.Cut(u.Name, ":")
	isKnown := u.IsKMS || provider == Identity || ciphers[provider] != nil
	if r == nil || !isKnown {
		return false
	}
	own, hasName := r[u.Name]
	return !hasName || slices.ContainsFunc(u.Fingerprints, func(f string) bool { return !slices.Contains(own, f) })
}

// maxKeys limits the memory for a db with ever new names. Further keys are counted together.
const maxKeys = 64

// TryKeys decrypts the newest value of every object with the keys in some files, which are given by path. It returns the keys in
// use, ordered by name. One object for each name would not be enough: two apiservers or two resources can use one name for different keys.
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

// PlainSecrets returns the use of [Identity] by the Secrets below the prefix of a kube-apiserver, which ends with a slash.
func PlainSecrets(ctx context.Context, db *dbfile.File, prefix string) (KeyUse, error) {
	use, secrets := KeyUse{Name: Identity}, []byte(prefix+"secrets/")
	err := db.ForEachLive(ctx, func(r dbfile.Record) error {
		if bytes.HasPrefix(r.Key, secrets) && isStored(r.Value) {
			use.Objects++
		}
		return nil
	})
	return use, err
}

// try decrypts a record, and counts the result.
func (d *Decrypter) try(r dbfile.Record, uses map[string]KeyUse) {
	provider, name := keyOf(r.Value)
	name = provider + ":" + name
	isKMS := provider == kmsProvider
	if _, known := uses[name]; !known && len(uses) >= maxKeys {
		name, isKMS = "(others)", false
	}
	use := uses[name]
	use.Name, use.IsKMS = name, isKMS
	use.Objects++
	if _, key, wrong := d.open(r.Key, r.Value); key == nil {
		use.Unread++
		use.Differs = use.Differs || wrong != nil
	} else if !slices.Contains(use.Fingerprints, key.fingerprint) {
		use.Fingerprints, use.File = append(use.Fingerprints, key.fingerprint), key.file
	}
	uses[name] = use
}

// addKeys adds the keys of a file if it is a valid EncryptionConfiguration.
func (d *Decrypter) addKeys(file string, content []byte) {
	// Parsing a large file takes much memory. UTF-16 has a zero beside each letter.
	if !bytes.Contains(bytes.ReplaceAll(content, []byte{0}, nil), []byte("EncryptionConfig")) {
		return
	}
	if found, err := parseEncryptionConfig(file, content); err == nil {
		d.keys = append(d.keys, found.keys...)
	}
}

// KeysIn returns the keys in the content of a file. It has none unless that is an EncryptionConfiguration.
func KeysIn(content []byte) *Decrypter {
	d := new(Decrypter)
	d.addKeys("", content)
	return d
}
