package membership

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// pki is where kubeadm keeps the certificates of etcd.
const pki = "/etc/kubernetes/pki/etcd"

// A listener describes etcd's TLS flags for either client or peer connections.
type listener struct {
	prefix  string   // prefix of the flag names: "" or "peer-"
	kubeadm string   // name of kubeadm's certificate
	extra   []string // additional flags of this listener that take a value
}

var (
	forClients = listener{"", "server", []string{"client-crl-file", "client-cert-allowed-hostname", "cipher-suites", "tls-min-version"}}
	forPeers   = listener{"peer-", "peer", []string{"crl-file", "cert-allowed-cn", "cert-allowed-hostname"}}
)

// names returns the names of the listener's flags that take a value.
func (l listener) names() (all []string) {
	for _, name := range append([]string{"cert-file", "key-file", "trusted-ca-file", "client-cert-file", "client-key-file"}, l.extra...) {
		all = append(all, l.prefix+name)
	}
	return all
}

// orKubeadm returns the observed flags, or kubeadm's default TLS flags if none were observed.
func (l listener) orKubeadm(seen []flag) []flag {
	if seen != nil {
		return seen
	}

	return []flag{
		{l.prefix + "cert-file", path.Join(pki, l.kubeadm+".crt")},
		{l.prefix + "key-file", path.Join(pki, l.kubeadm+".key")},
		{l.prefix + "trusted-ca-file", path.Join(pki, "ca.crt")},
		{l.prefix + "client-cert-auth", "true"},
	}
}

// flagsOf returns m's TLS flags for this listener, or nil if m's known flags configure no certificate.
func (l listener) flagsOf(m *Member) (flags []flag) {
	if m.Status == nil {
		return nil
	}

	args := m.Status.Flags
	if etcdflags.Setting(args, l.prefix+"cert-file", "") == "" && !etcdflags.IsOn(args, l.prefix+"auto-tls") {
		return nil
	}

	for _, name := range l.names() {
		if value := etcdflags.Setting(args, name, ""); value != "" {
			flags = append(flags, flag{name, value})
		}
	}

	for _, name := range []string{"client-cert-auth", "auto-tls"} {
		if etcdflags.IsOn(args, l.prefix+name) {
			flags = append(flags, flag{l.prefix + name, "true"})
		}
	}

	return flags
}

// flagsFor returns the TLS flags for the new member n. It copies them from the first member whose flags are known, and
// adapts the file paths to n. If two existing members use the same path, that path is not specific to one member, so it is
// copied unchanged.
func (l listener) flagsFor(o *Observation, n StartedMember) []flag {
	model := o.find(func(m *Member) bool { return l.flagsOf(m) != nil })
	if model == nil {
		return nil
	}

	flags := l.flagsOf(model)
	for i, f := range flags {
		isShared := o.count(func(m *Member) bool { return slices.Contains(l.flagsOf(m), f) }) > 1
		if f.isFile() && !isShared {
			flags[i].value = n.ownPath(f.value, model)
		}
	}
	return flags
}

func (f flag) isFile() bool { return strings.HasSuffix(f.name, "-file") }

// ownPath adapts another member's path to n, by replacing the address, member name and host name in the path.
func (n StartedMember) ownPath(file string, other *Member) string {
	addressOf := func(urls []string) string { return append(etcdclient.Hosts(urls...), "")[0] }

	return etcdflags.Renaming{
		From: etcdflags.Names{Address: addressOf(other.PeerURLs), Member: other.Name, Host: n.modelHostname},
		To:   etcdflags.Names{Address: addressOf(n.PeerURLs), Member: n.Name, Host: n.hostname},
	}.Path(file)
}
