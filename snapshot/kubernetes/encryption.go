package kubernetes

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// encryptionConfiguration is the subset of EncryptionConfiguration (apiserver.config.k8s.io/v1) that holds the keys.
type encryptionConfiguration struct {
	Kind      string `json:"kind"`
	Resources []struct {
		Resources []string `json:"resources"`
		Providers []map[string]struct {
			Name string `json:"name"` // name of a KMS plugin
			Keys []struct {
				Name   string `json:"name"`
				Secret []byte `json:"secret"`
			} `json:"keys"`
		} `json:"providers"`
	} `json:"resources"`
}

// ReadEncryptionConfig reads the keys from a file that kube-apiserver uses as its --encryption-provider-config.
func ReadEncryptionConfig(file string) (*Decrypter, error) {
	content, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	return parseEncryptionConfig(file, content)
}

func parseEncryptionConfig(file string, content []byte) (*Decrypter, error) {
	if err := textfile.CheckYAML(content); err != nil {
		return nil, fail.Usagef("%s: %w", file, err)
	}

	var config encryptionConfiguration
	if err := yaml.Unmarshal(content, &config); err != nil {
		return nil, fail.Usagef("%s is not an EncryptionConfiguration: %s", file, causeOf(err, content))
	}
	switch {
	case len(bytes.TrimSpace(content)) == 0:
		return nil, fail.Usagef("%s is empty", file)
	case config.Kind != "EncryptionConfiguration" && config.Kind != "EncryptionConfig":
		return nil, fail.Usagef("%s is not an EncryptionConfiguration: its kind is wrong or missing", file)
	}

	d := &Decrypter{file: file, refusesPlain: config.refusesPlainSecrets()}
	for _, resource := range config.Resources {
		for _, providers := range resource.Providers {
			for provider, settings := range providers {
				provider = strings.ToLower(provider)
				if provider == kmsProvider {
					d.plugins = append(d.plugins, settings.Name)
				}

				newCipher, ok := ciphers[provider]
				if !ok {
					continue
				}
				for _, key := range settings.Keys {
					open, err := newCipher(key.Secret)
					if err != nil {
						return nil, fail.Usagef("%s: key %q of %s: %w", file, key.Name, provider, err)
					}
					d.keys = append(d.keys, storageKey{encryptedPrefix + provider + ":v1:" + key.Name + ":", open, file, fingerprint(key.Secret)})
				}
			}
		}
	}

	return d, nil
}

// refusesPlainSecrets reports whether the configuration covers Secrets without listing the [Identity] provider for them.
func (c *encryptionConfiguration) refusesPlainSecrets() (refuses bool) {
	for _, r := range c.Resources {
		if !slices.ContainsFunc(r.Resources, func(name string) bool { return name == "secrets" || name == "*." || name == "*.*" }) {
			continue
		}

		refuses = true
		for _, provider := range r.Providers {
			if _, ok := provider[Identity]; ok {
				return false
			}
		}
	}

	return refuses
}

func fingerprint(secret []byte) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(append([]byte("etcdha key fingerprint:"), secret...)))
}

// causeOf explains why a configuration file cannot be parsed. It never quotes err, which could contain part of a key.
func causeOf(err error, content []byte) string {
	var notBase64 base64.CorruptInputError
	var otherType *json.UnmarshalTypeError
	switch {
	case errors.As(err, &notBase64):
		return "a key's secret is not valid base64"
	case errors.As(err, &otherType) && otherType.Field == "":
		return "it has no fields"
	case otherType != nil:
		return "the field " + otherType.Field + " has the wrong type"
	}

	if _, err := textfile.ParseYAML(content); err != nil {
		return err.Error()
	}
	return "Kubernetes cannot read its YAML"
}
