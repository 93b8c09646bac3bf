package etcdclient

import (
	"net"
	"net/url"
	"slices"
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

// IsLoopback reports whether a host is localhost or a loopback address. It does not resolve names.
func IsLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// OnLoopback reports whether an endpoint is a loopback URL, which only the local host can reach.
func OnLoopback(endpoint string) bool { return slices.ContainsFunc(Hosts(endpoint), IsLoopback) }
