// Package installation saves a daemon's configuration and secrets in a backup, and adapts them to a new host.
//
// These rules always hold:
//
//   - An installation has exactly one cluster. Settings that only other clusters use are removed.
//   - It has no etcd endpoints or etcd certificates, because they are specific to the old hosts.
//   - It refers to no variables and no external secrets. This rule is checked again when an installation is opened,
//     because an installation can be forged.
package installation

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"path"

	"go.yaml.in/yaml/v4"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

const (
	// SecretsDir is the directory of the secret files, relative to the configuration. The Helm chart mounts the
	// "etcdha" Secret at this path, so the same configuration works on a node and in a pod.
	SecretsDir = "secrets/etcdha"

	configName = "config.yaml"
)

// An Installation is the configuration of one cluster, together with the secret files that the configuration refers to.
type Installation struct {
	Secrets map[string][]byte // file contents by path; all paths are in [SecretsDir]

	document *yaml.Node
}

func (in *Installation) root() *yaml.Node { return in.document.Content[0] }

func (in *Installation) cluster() *yaml.Node { return get(in.root(), "clusters").Content[0] }

// open decrypts the installation in a backup's manifest. If identities lacks the recovery key, the error is [seal.ErrNoIdentity].
func open(m *snapshot.Manifest, identities *seal.Identities) (*Installation, error) {
	files, err := m.OpenInstallation(identities)
	if err != nil {
		return nil, err
	}

	in, err := parse(files[configName])
	if err == nil {
		err = in.reduce(m.Cluster.Name)
	}
	if err != nil {
		return nil, fail.Verificationf("cannot read the installation (saved configuration and secrets) in backup %s: %v", m.ID, err)
	}

	in.Secrets = files
	return in, in.collectSecrets(nil, in.secret)
}

func (in *Installation) secret(name string) ([]byte, error) {
	if content, ok := in.Secrets[name]; ok {
		return content, nil
	}
	return nil, fail.Verificationf("the saved configuration refers to %q, but does not include that file", name)
}

// Recipients returns all public keys that the installation encrypts backups to.
func (in *Installation) Recipients() []string {
	encryption := get(in.cluster(), "encryption")
	all := texts(get(encryption, "recipients"))
	for _, name := range texts(get(encryption, "recipientsFiles")) {
		all = append(all, textfile.Entries(in.Secrets[name])...)
	}
	return all
}

// KeptFiles returns the host files that the installation includes in backups. See [config.Cluster.WithFiles].
func (in *Installation) KeptFiles() []string { return texts(get(in.cluster(), "files")) }

// Signs reports whether the installation is configured to sign backups.
func (in *Installation) Signs() bool {
	return textOf(get(in.cluster(), "encryption", "signKeyFile")) != ""
}

// SignKey returns the signing key in the installation of a backup. It returns nil if there is none, or if identities lacks
// the recovery key.
func SignKey(b *snapshot.Backup, identities *seal.Identities) ed25519.PrivateKey {
	in, err := open(b.Manifest, identities)
	if err != nil {
		return nil
	}

	name := textOf(get(in.cluster(), "encryption", "signKeyFile"))
	key, _ := snapshot.ParseSignKey(name, in.Secrets[name])
	return key
}

// Config returns the configuration both as YAML and in parsed form. Call [Installation.Fit] first.
func (in *Installation) Config() (string, *config.File, error) {
	content, err := in.encode()
	if err != nil {
		return "", nil, err
	}

	f, err := config.Read(configName, config.Options{
		ReadConfig: func(string) ([]byte, error) { return content, nil },
		ReadFile:   in.secret,
		LookupEnv:  func(string) (string, bool) { return "", false },
	})
	return string(content), f, err
}

func (in *Installation) encode() ([]byte, error) {
	var content bytes.Buffer
	encoder := yaml.NewEncoder(&content)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()

	if err := encoder.Encode(in.document); err != nil {
		return nil, err
	}

	err := encoder.Close()
	return content.Bytes(), err
}

// collectSecrets rebuilds in.Secrets from the files that the configuration refers to, and rewrites their paths to point
// into [SecretsDir]. A file gets a numeric suffix if its name is already used for different content. The taken map
// holds additional files whose names are in use.
func (in *Installation) collectSecrets(taken map[string][]byte, read func(name string) ([]byte, error)) error {
	all := make(map[string][]byte)
	err := in.renameFiles(func(name string) (string, error) {
		content, err := read(name)

		differs := func(files map[string][]byte, name string) bool {
			other, exists := files[name]
			return exists && !bytes.Equal(other, content)
		}

		wanted := path.Join(SecretsDir, "file")
		if base := path.Base(name); storage.CheckElement(base) == nil {
			wanted = path.Join(SecretsDir, base)
		}

		name = wanted
		for i := 2; differs(all, name) || differs(taken, name); i++ {
			name = fmt.Sprint(wanted, "-", i)
		}

		all[name] = content
		return name, err
	})

	in.Secrets = all
	return err
}
