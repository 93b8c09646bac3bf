package apiserver

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// server is a normalized client URL. The host is a lowercase name or a canonical IP address. If the input is not a URL,
// the scheme field holds the whole input.
type server struct{ scheme, host, port string }

func parseServer(text string) server {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return server{scheme: text}
	}
	return server{scheme: strings.ToLower(u.Scheme), host: canonicalHost(u.Hostname()), port: u.Port()}
}

func canonicalHost(host string) string {
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.Unmap().String()
	}
	return strings.ToLower(host)
}

// String returns the canonical URL.
func (s server) String() string {
	switch {
	case s.host == "":
		return s.scheme
	case s.port != "":
		return s.scheme + "://" + net.JoinHostPort(s.host, s.port)
	case strings.Contains(s.host, ":"):
		return s.scheme + "://[" + s.host + "]"
	}
	return s.scheme + "://" + s.host
}

// isLoopback reports whether the URL works only on the server's own host.
func (s server) isLoopback() bool {
	addr, err := netip.ParseAddr(s.host)
	isLocalIP := err == nil && (addr.IsLoopback() || addr.IsUnspecified())
	return s.host == "localhost" || isLocalIP
}

// hasDNSName reports whether the URL's host is a name rather than an IP address.
func (s server) hasDNSName() bool {
	_, err := netip.ParseAddr(s.host)
	return s.host != "" && err != nil
}

// hasAddressIn reports whether the URL's host is one of the given addresses.
func (s server) hasAddressIn(addresses []string) bool {
	return s.host != "" && slices.ContainsFunc(addresses, func(a string) bool { return canonicalHost(a) == s.host })
}

// isOnHost reports whether the URL points to loopback or to one of the given host addresses.
func (s server) isOnHost(addresses []string) bool { return s.isLoopback() || s.hasAddressIn(addresses) }

func containsServer(servers []string, server string) bool {
	want := parseServer(server)
	return slices.ContainsFunc(servers, func(s string) bool { return parseServer(s) == want })
}
