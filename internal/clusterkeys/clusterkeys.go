// Package clusterkeys checks whether the host files in a backup contain the private keys that are needed to build a new
// control plane.
package clusterkeys

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/textfile"
)

// A Set is a comma-separated list of key names, as stored in backup manifests. An empty Set means that the keys are unknown.
type Set string

// These constants name the private keys of a control plane. The special value None means that a backup is known to
// contain none of these keys.
const (
	None            Set = "none"
	CA              Set = "ca"
	ServiceAccounts Set = "service-accounts"
	FrontProxyCA    Set = "front-proxy-ca"
	EtcdCA          Set = "etcd-ca"
)

var titles = map[Set]string{
	CA: "the CA of Kubernetes", ServiceAccounts: "the service account key", FrontProxyCA: "the front-proxy CA", EtcdCA: "the CA of etcd",
}

// Has reports whether the set is known to have a key.
func (s Set) Has(key Set) bool { return slices.Contains(strings.Split(string(s), ","), string(key)) }

// Lacks describes the keys that a new control plane needs but that are missing from the set. It returns "" if no key is
// missing. [CA] and [ServiceAccounts] are always required, because Nodes and Pods depend on them. The arguments are
// additional keys that an installer requires.
func (s Set) Lacks(more ...Set) string {
	var missing []string
	for _, key := range append([]Set{CA, ServiceAccounts}, more...) {
		if !s.Has(key) {
			missing = append(missing, titles[key])
		}
	}
	return english.WordSeries(missing, "and")
}

// In returns the set of keys that the files contain. The argument maps file paths to file contents.
func In(files map[string][]byte) Set {
	var certificates []*x509.Certificate
	for _, data := range files {
		certificates = append(certificates, textfile.Certificates(data)...)
	}

	var found []string
	for name, data := range files {
		candidates := textfile.Certificates(files[strings.TrimSuffix(name, ".key")+".crt"])
		if len(candidates) == 0 { // NAME.key has no matching NAME.crt
			candidates = certificates
		}

		key := classifyKey(name, data, candidates)
		if issued := underExternalCA[path.Base(name)]; issued.key != "" && files[path.Join(path.Dir(name), issued.ca)] != nil {
			key = issued.key
		}

		if isToken(name) {
			found = append(found, string(CA), string(ServiceAccounts))
		} else if key != "" {
			found = append(found, string(key))
		}
	}

	slices.Sort(found)
	return cmp.Or(Set(strings.Join(slices.Compact(found), ",")), None)
}

// underExternalCA describes a kubeadm host with an external CA. Such a host lacks the CA's private key, and has keys for
// already signed certificates instead. The map is indexed by the file names of those keys. The field ca is the CA
// certificate that must be in the same directory. The field key is the CA key that the file substitutes for.
var underExternalCA = map[string]struct {
	ca  string
	key Set
}{
	"apiserver.key": {"ca.crt", CA}, "front-proxy-client.key": {"front-proxy-ca.crt", FrontProxyCA}, "peer.key": {"ca.crt", EtcdCA},
}

// isToken reports whether a file is the server token of k3s or RKE2. The token decrypts the keys that k3s and RKE2 store in etcd.
func isToken(name string) bool { return strings.HasSuffix(name, "/server/token") }

var (
	serviceAccountName = regexp.MustCompile(`^sa[.-]|service-?account`)
	etcdPath           = regexp.MustCompile(`/etcd/([^/]+/)?[^/]+$|etcd[^/]*$`)
	frontProxyPath     = regexp.MustCompile(`(front-?proxy|aggregator|request-?header)[^/]*$`)
)

// classifyKey returns which cluster key a file contains, or "". A CA key counts only if its certificate is also present. The
// purpose of a key is derived from the file's path, because the content does not reveal it.
func classifyKey(name string, data []byte, certificates []*x509.Certificate) Set {
	key := parseKey(data)
	if key == nil {
		return ""
	}

	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	i := slices.IndexFunc(certificates, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubjectPublicKeyInfo, public) })
	switch {
	case serviceAccountName.MatchString(path.Base(name)):
		return ServiceAccounts
	case i < 0 || !certificates[i].IsCA:
		return ""
	case etcdPath.MatchString(name):
		return EtcdCA
	case frontProxyPath.MatchString(name):
		return FrontProxyCA
	}
	return CA
}

// IsKey reports whether a file contains a certificate, a key, or the keys for encryption at rest. A file that is not a
// key in this sense is allowed to differ between hosts.
func IsKey(name string, data []byte) bool {
	text := string(textfile.Decode(data))
	hasKey := strings.Contains(text, "-----BEGIN ") || strings.Contains(text, "EncryptionConfig")
	return hasKey || isToken(name) || slices.Contains([]string{".crt", ".key", ".pem", ".pub"}, path.Ext(name))
}

// parseKey returns the first private key in PEM data, or nil. It does not use client-go's parser, so that package snapshot
// does not depend on client-go.
func parseKey(data []byte) crypto.Signer {
	for block, rest := pem.Decode(textfile.Decode(data)); block != nil; block, rest = pem.Decode(rest) {
		if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
			return key
		}
		if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
			return key
		}
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
		if key, ok := parsed.(crypto.Signer); ok {
			return key
		}
	}
	return nil
}
