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

// A listener has the flags of TLS for the clients of etcd, or for its peers.
type listener struct {
	prefix  string   // of the flags that both have
	kubeadm string   // name of kubeadm's certificate
	own     []string // further flags with a value
}

var (
	forClients = listener{"", "server", []string{"client-crl-file", "client-cert-allowed-hostname", "cipher-suites", "tls-min-version"}}
	forPeers   = listener{"peer-", "peer", []string{"crl-file", "cert-allowed-cn", "cert-allowed-hostname"}}
)

// names returns the flags that have a value.
func (l listener) names() (all []string) {
	for _, name := range append([]string{"cert-file", "key-file", "trusted-ca-file", "client-cert-file", "client-key-file"}, l.own...) {
		all = append(all, l.prefix+name)
	}
	return all
}

// orKubeadm returns the flags that were seen on the members, or else those of kubeadm.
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

// of returns the flags with which a member runs, or nil if its certificate was not seen.
func (l listener) of(m *Member) (flags []flag) {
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

// like returns the flags of the first member that shows them, adapted to a new member. A path that two members share stays as it is.
func (l listener) like(o *Observation, n StartedMember) []flag {
	model := o.find(func(m *Member) bool { return l.of(m) != nil })
	if model == nil {
		return nil
	}
	flags := l.of(model)
	for i, f := range flags {
		isShared := o.count(func(m *Member) bool { return slices.Contains(l.of(m), f) }) > 1
		if f.isFile() && !isShared {
			flags[i].value = n.ownPath(f.value, model)
		}
	}
	return flags
}

func (f flag) isFile() bool { return strings.HasSuffix(f.name, "-file") }

// ownPath returns the path that this member has in place of a path of another member.
func (n StartedMember) ownPath(file string, other *Member) string {
	addressOf := func(urls []string) string { return append(etcdclient.Hosts(urls...), "")[0] }

	return etcdflags.Renaming{
		From: etcdflags.Names{Address: addressOf(other.PeerURLs), Member: other.Name, Host: n.modelHostname},
		To:   etcdflags.Names{Address: addressOf(n.PeerURLs), Member: n.Name, Host: n.hostname},
	}.Path(file)
}
