package dbfile

import (
	"bytes"
	"maps"
	"slices"
	"strings"
)

// Values counts the values in the key bucket by their Kubernetes encoding. The counts include superseded values.
type Values struct {
	Protobuf  int64            `json:"protobuf"`            // values that start with "k8s\x00"
	JSON      int64            `json:"json"`                // values that start with '{'
	Encrypted map[string]int64 `json:"encrypted,omitempty"` // keyed by "provider:version:key name"
	Other     int64            `json:"other"`
}

// HasKubernetes reports whether any value has a Kubernetes-specific encoding.
func (v *Values) HasKubernetes() bool { return v.Protobuf > 0 || len(v.Encrypted) > 0 }

// encryptedPrefix begins every value that kube-apiserver encrypts at rest:
// k8s:enc:<provider>:<version>:<key or plugin name>:<ciphertext>
// (staging/src/k8s.io/apiserver/pkg/server/options/encryptionconfig).
const encryptedPrefix = "k8s:enc:"

const (
	maxEncryptionName = 256 // in bytes; longer than any key name or plugin name
	maxEncryptions    = 64  // limit on distinct names; further names are counted as "(others)"
)

func (v *Values) add(value []byte) {
	switch {
	case bytes.HasPrefix(value, []byte("k8s\x00")):
		v.Protobuf++
	case bytes.HasPrefix(value, []byte(encryptedPrefix)):
		v.addEncrypted(encryptionName(value[len(encryptedPrefix):]), 1)
	case len(value) > 0 && value[0] == '{':
		v.JSON++
	default:
		v.Other++
	}
}

func (v *Values) addEncrypted(name string, n int64) {
	if v.Encrypted == nil {
		v.Encrypted = make(map[string]int64)
	}
	if _, known := v.Encrypted[name]; !known && len(v.Encrypted) >= maxEncryptions {
		name = "(others)"
	}
	v.Encrypted[name] += n
}

// join adds the values that were counted in another part of the bucket.
func (v *Values) join(next Values) {
	v.Protobuf += next.Protobuf
	v.JSON += next.JSON
	v.Other += next.Other
	for _, name := range slices.Sorted(maps.Keys(next.Encrypted)) {
		v.addEncrypted(name, next.Encrypted[name])
	}
}

func encryptionName(rest []byte) string {
	parts := strings.SplitN(string(rest[:min(len(rest), maxEncryptionName)]), ":", 4)
	if len(parts) < 4 {
		return "(malformed)"
	}
	return strings.Join(parts[:3], ":")
}
