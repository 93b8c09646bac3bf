package etcdclient

import (
	"net"
	"net/url"
	"slices"

	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// Hosts returns the host name of each URL. It skips URLs that have no host name.
func Hosts(urls ...string) []string {
	var hosts []string
	for _, s := range urls {
		if u, err := url.Parse(s); err == nil && u.Hostname() != "" {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}

// OnLoopback reports whether an endpoint is a loopback URL or a Unix socket, which only the local host can reach.
func OnLoopback(endpoint string) bool {
	return IsSocket(endpoint) || slices.ContainsFunc(Hosts(endpoint), ipaddress.IsLoopback)
}

// Identifying returns the URLs of a and b that identify a machine. A clone keeps the host name, so only the URLs with IP
// addresses count if both lists have some.
func Identifying(a, b []string) (ofA, ofB []string) {
	ofA, ofB = withIPAddress(a), withIPAddress(b)
	if len(ofA) == 0 || len(ofB) == 0 {
		return a, b
	}
	return ofA, ofB
}

// withIPAddress returns the URLs whose host is an IP address that identifies a machine.
func withIPAddress(urls []string) []string {
	return slices.DeleteFunc(slices.Clone(urls), func(url string) bool {
		return !slices.ContainsFunc(Hosts(url), func(host string) bool { return net.ParseIP(host).IsGlobalUnicast() })
	})
}
