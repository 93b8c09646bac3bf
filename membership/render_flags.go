package membership

import (
	"net"
	"net/url"
	"slices"
	"strings"
)

type flag struct{ name, value string }

func (f flag) String() string { return "--" + f.name + "=" + f.value }

func (f flag) variable() string {
	return "ETCD_" + strings.ToUpper(strings.ReplaceAll(f.name, "-", "_")) + "=" + f.value
}

// flags returns the member's etcd flags. It returns the actual flags of a running member if they are known, and
// otherwise builds them from n.
func (n StartedMember) flags() []string {
	if n.runningFlags != nil {
		return n.runningFlags
	}

	flags := []flag{
		{"name", n.Name},
		{"data-dir", n.DataDir},
		{"initial-cluster", n.InitialCluster},
		{"initial-cluster-state", "existing"},
		{"initial-advertise-peer-urls", strings.Join(n.PeerURLs, ",")},
		{"listen-peer-urls", strings.Join(listenURLs(n.PeerURLs), ",")},
		{"advertise-client-urls", strings.Join(n.ClientURLs, ",")},
		{"listen-client-urls", strings.Join(n.listenClientURLs(), ",")},
	}
	if n.WALDir != "" {
		flags = append(flags, flag{"wal-dir", n.WALDir})
	}

	if usesTLS(n.ClientURLs) {
		flags = append(flags, forClients.orKubeadm(n.clientTLS)...)
	}
	if usesTLS(n.PeerURLs) {
		flags = append(flags, forPeers.orKubeadm(n.peerTLS)...)
	}

	return slices.Concat(formatFlags(flags), n.Flags, formatFlags(n.copiedFlags))
}

func formatFlags(flags []flag) []string {
	var words []string
	for _, f := range flags {
		words = append(words, f.String())
	}
	return words
}

// listenURLs converts advertised URLs to listen URLs. It replaces host names with 0.0.0.0, because etcd binds only to
// IP addresses.
func listenURLs(urls []string) []string {
	var out []string
	for _, s := range urls {
		if u, err := url.Parse(s); err == nil {
			if net.ParseIP(u.Hostname()) == nil {
				u.Host = net.JoinHostPort("0.0.0.0", u.Port())
			}
			out = append(out, u.String())
		}
	}
	return out
}

// loopback returns the loopback address of the IP family that the member uses.
func (n StartedMember) loopback() string {
	for _, s := range n.PeerURLs {
		if u, err := url.Parse(s); err == nil && strings.Contains(u.Hostname(), ":") {
			return "::1"
		}
	}
	return "127.0.0.1"
}

// listenClientURLs returns the URLs on which the member listens for clients. They include the loopback address, for
// tools on the same host.
func (n StartedMember) listenClientURLs() []string {
	urls := listenURLs(n.ClientURLs)
	if len(urls) == 0 || strings.Contains(urls[0], "//0.0.0.0:") {
		return urls
	}

	u, err := url.Parse(urls[0])
	if err != nil {
		return urls
	}

	u.Host = net.JoinHostPort(n.loopback(), u.Port())
	if local := u.String(); local != urls[0] {
		urls = append([]string{local}, urls...)
	}
	return urls
}

func usesTLS(urls []string) bool { return len(urls) > 0 && strings.HasPrefix(urls[0], "https:") }
