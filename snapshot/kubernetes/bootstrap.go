package kubernetes

import (
	"bytes"
	"context"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"path"
	"regexp"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// k3s and RKE2 store their EncryptionConfiguration in etcd, inside bootstrap data that is encrypted with the server
// token. When they restore a cluster, they write the configuration to the new host. pkg/cluster and pkg/bootstrap of
// k3s define the format.

// beforePassword matches the part of a long-form k3s token that precedes the password: the CA hash and the user name.
var beforePassword = regexp.MustCompile(`^K10[0-9a-f]*::[^:]*:`)

// bootstrapConfigs returns the EncryptionConfigurations in the db's k3s bootstrap data. To decrypt the data, it takes the
// server token from each given file whose name is "token".
func bootstrapConfigs(ctx context.Context, db *dbfile.File, files map[string][]byte) (configs [][]byte, err error) {
	passwords := make(map[string]string) // keyed by the etcd key of the bootstrap data
	for name, content := range files {
		if path.Base(name) == "token" {
			password := beforePassword.ReplaceAll(bytes.TrimSpace(content), nil)
			passwords[fmt.Sprintf("/bootstrap/%.6x", sha256.Sum256(password))] = string(password)
		}
	}
	if len(passwords) == 0 {
		return nil, nil
	}

	err = db.ForEachLive(ctx, func(r dbfile.Record) error {
		if password, ok := passwords[string(r.Key)]; ok {
			configs = append(configs, openBootstrap(password, r.Value))
		}
		return nil
	})
	return configs, err
}

// openBootstrap decrypts k3s bootstrap data and returns its EncryptionConfiguration, or nil on any failure.
func openBootstrap(password string, value []byte) []byte {
	const iterations, keySize = 4096, 32

	salt, encoded, _ := bytes.Cut(value, []byte(":"))
	sealed, err := base64.StdEncoding.AppendDecode(nil, encoded)
	if err != nil {
		return nil
	}

	key, err := pbkdf2.Key(sha1.New, password, salt, iterations, keySize)
	if err != nil {
		return nil
	}
	open, err := aesGCM(key)
	if err != nil {
		return nil
	}

	var data struct{ EncryptionConfig struct{ Content []byte } }
	if plain, err := open(sealed, nil); err != nil || json.Unmarshal(plain, &data) != nil {
		return nil
	}
	return data.EncryptionConfig.Content
}
