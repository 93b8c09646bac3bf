package membership

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/etcdha/etcdha/internal/etcdclient"
)

// avoidTakenPorts changes the port of each client URL that is already in use on n's host. It picks the first free port
// below the peer port.
func (n *StartedMember) avoidTakenPorts(o *Observation) {
	taken := slices.Clone(n.PeerURLs)
	for _, m := range o.Listed() {
		if !sameURLs(m.PeerURLs, n.PeerURLs) && shareHost(m.PeerURLs, n.PeerURLs) {
			taken = slices.Concat(taken, m.PeerURLs, m.ClientURLs)
		}
	}
	isTaken := func(port int) bool {
		return slices.ContainsFunc(taken, func(s string) bool { return portNumber(s) == port })
	}

	for i, s := range n.ClientURLs {
		u, err := url.Parse(s)
		if err != nil || !isTaken(portNumber(s)) {
			continue
		}

		port := portNumber(n.PeerURLs[0])
		for isTaken(port) {
			port--
		}

		u.Host = net.JoinHostPort(u.Hostname(), strconv.Itoa(port))
		n.ClientURLs[i] = u.String()
	}
}

// shareHost reports whether two members with these peer URLs run on one host.
func shareHost(a, b []string) bool {
	onLoopback := slices.ContainsFunc(a, etcdclient.OnLoopback) && slices.ContainsFunc(b, etcdclient.OnLoopback)
	hosts := etcdclient.Hosts(b...)
	return onLoopback || slices.ContainsFunc(etcdclient.Hosts(a...), func(host string) bool { return slices.Contains(hosts, host) })
}

// portNumber returns the port of a URL, or 0.
func portNumber(s string) int {
	port, _ := strconv.Atoi(portOf(s))
	return port
}

// clientURLsLike derives a member's client URLs from its peer URLs. It takes the scheme and the port from the leader's
// first client URL.
func clientURLsLike(peerURLs []string, leader *Member) []string {
	like := &url.URL{}
	if leader != nil && len(leader.ClientURLs) > 0 {
		if u, err := url.Parse(leader.ClientURLs[0]); err == nil {
			like = u
		}
	}

	var urls []string
	for _, s := range peerURLs {
		if u, err := url.Parse(s); err == nil {
			u.Scheme = cmp.Or(like.Scheme, u.Scheme)
			u.Host = net.JoinHostPort(u.Hostname(), cmp.Or(like.Port(), "2379"))
			urls = append(urls, u.String())
		}
	}
	return urls
}
