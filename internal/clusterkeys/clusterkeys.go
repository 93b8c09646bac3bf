// Package clusterkeys judges whether the host files of a backup have the keys from which a new control plane can be built.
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

// A Set has some of the keys, separated by commas. It is stored in manifests. The empty Set means that nothing is known.
type Set string

// The keys, and the set without any.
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

// Lacks names what a new control plane needs and the set does not have, or returns "". Nodes and Pods depend on [CA] and
// [ServiceAccounts]. An installer may need more.
func (s Set) Lacks(more ...Set) string {
	var missing []string
	for _, key := range append([]Set{CA, ServiceAccounts}, more...) {
		if !s.Has(key) {
			missing = append(missing, titles[key])
		}
	}
	return english.WordSeries(missing, "and")
}

// In returns the keys among files, which are given by path.
func In(files map[string][]byte) Set {
	var certificates []*x509.Certificate
	for _, data := range files {
		certificates = append(certificates, textfile.Certificates(data)...)
	}
	var found []string
	for name, data := range files {
		candidates := textfile.Certificates(files[strings.TrimSuffix(name, ".key")+".crt"])
		if len(candidates) == 0 { // it has no certificate under its own name
			candidates = certificates
		}
		key := keyIn(name, data, candidates)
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

// underExternalCA has the files that kubeadm uses in place of the key of a CA.
var underExternalCA = map[string]struct {
	ca  string
	key Set
}{
	"apiserver.key": {"ca.crt", CA}, "front-proxy-client.key": {"front-proxy-ca.crt", FrontProxyCA}, "peer.key": {"ca.crt", EtcdCA},
}

// isToken reports whether a file is the token of k3s or RKE2, which opens the keys that they store in etcd.
func isToken(name string) bool { return strings.HasSuffix(name, "/server/token") }

var (
	ofServiceAccounts = regexp.MustCompile(`^sa[.-]|service-?account`)
	ofEtcd            = regexp.MustCompile(`/etcd/([^/]+/)?[^/]+$|etcd[^/]*$`)
	ofFrontProxy      = regexp.MustCompile(`(front-?proxy|aggregator|request-?header)[^/]*$`)
)

// keyIn returns which key a file has, or "". A CA needs its certificate, too. Only its path says what it is for.
func keyIn(name string, data []byte, certificates []*x509.Certificate) Set {
	key := parseKey(data)
	if key == nil {
		return ""
	}
	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	i := slices.IndexFunc(certificates, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubjectPublicKeyInfo, public) })
	switch {
	case ofServiceAccounts.MatchString(path.Base(name)):
		return ServiceAccounts
	case i < 0 || !certificates[i].IsCA:
		return ""
	case ofEtcd.MatchString(name):
		return EtcdCA
	case ofFrontProxy.MatchString(name):
		return FrontProxyCA
	}
	return CA
}

// IsKey reports whether a file has a certificate, a key, or the keys for encryption at rest. A host may have its own version of any other.
func IsKey(name string, data []byte) bool {
	text := string(textfile.Decode(data))
	hasKey := strings.Contains(text, "-----BEGIN ") || strings.Contains(text, "EncryptionConfig")
	return hasKey || isToken(name) || slices.Contains([]string{".crt", ".key", ".pem", ".pub"}, path.Ext(name))
}

// parseKey returns the first private key among PEM blocks, or nil. It keeps client-go out of the imports of package snapshot.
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
