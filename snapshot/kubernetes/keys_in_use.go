package kubernetes

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// KeyUse describes the objects that are encrypted with one key.
type KeyUse struct {
	Name    string // "provider:name", as the values have it
	IsKMS   bool   // only a plugin has the key
	Objects int64
	Unread  int64 // objects that the files do not decrypt
	Differs bool  // the files have another key under this name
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
	d := findKeys(slices.AppendSeq(configs, maps.Values(files)))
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
	if plain, wrong := d.open(r.Key, r.Value); plain == nil {
		use.Unread++
		use.Differs = use.Differs || wrong != nil
	}
	uses[name] = use
}

// findKeys returns the keys of all valid EncryptionConfigurations among some files.
func findKeys(files [][]byte) *Decrypter {
	all := new(Decrypter)
	for _, content := range files {
		// Parsing a large file takes much memory. UTF-16 has a zero beside each letter.
		if !bytes.Contains(bytes.ReplaceAll(content, []byte{0}, nil), []byte("EncryptionConfig")) {
			continue
		}
		if d, err := parseEncryptionConfig("", content); err == nil {
			all.keys = append(all.keys, d.keys...)
		}
	}
	return all
}
