// Package installation packs the configuration of a daemon and its secrets for a backup, and fits them to a new host.
//
// These rules always hold:
//
//   - An installation has one cluster, and nothing that only other clusters of the file use.
//   - It has no endpoints and no certificates of etcd: those belong to the old hosts.
//   - It refers to no variable, and to no secret outside of itself. That is checked again when it is opened, since it can be forged.
//
// It is not offered to other programs: see docs/testing.md.
package installation

import (
	"bytes"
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
	// SecretsDir is where the chart mounts the Secret etcdha, so that one configuration fits a node and a pod.
	SecretsDir = "secrets/etcdha"
	configName = "config.yaml"
)

// An Installation is the configuration of one cluster, with the files that it names.
type Installation struct {
	Secrets map[string][]byte // by their paths, which are in [SecretsDir]

	document *yaml.Node
}

func (in *Installation) root() *yaml.Node { return in.document.Content[0] }

func (in *Installation) cluster() *yaml.Node { return get(in.root(), "clusters").Content[0] }

// open returns the installation of a backup. Without the recovery key, the error is [seal.ErrNoIdentity].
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
	return in, in.collect(nil, in.secret)
}

func (in *Installation) secret(name string) ([]byte, error) {
	if content, ok := in.Secrets[name]; ok {
		return content, nil
	}
	return nil, fail.Verificationf("the saved configuration refers to %q, but does not include that file", name)
}

// Recipients returns all public keys of its backups.
func (in *Installation) Recipients() []string {
	encryption := get(in.cluster(), "encryption")
	all := texts(get(encryption, "recipients"))
	for _, name := range texts(get(encryption, "recipientsFiles")) {
		all = append(all, textfile.Entries(in.Secrets[name])...)
	}
	return all
}

// KeptFiles returns the files of a host that its backups keep, as [config.Cluster.WithFiles].
func (in *Installation) KeptFiles() []string { return texts(get(in.cluster(), "files")) }

// Signs reports whether its backups are signed.
func (in *Installation) Signs() bool {
	return textOf(get(in.cluster(), "encryption", "signKeyFile")) != ""
}

// Config returns the text of the configuration after [Installation.Fit], and what the daemon will read in it.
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

// collect makes the files that the configuration names its only secrets. It avoids the names that have other contents in taken.
func (in *Installation) collect(taken map[string][]byte, read func(name string) ([]byte, error)) error {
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
