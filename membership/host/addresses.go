package host

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// LookupHost resolves a host name. Tests replace it.
var LookupHost = net.DefaultResolver.LookupHost

// Addresses returns the IP addresses of all interfaces of this host.
func Addresses() (own []string, err error) {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("cannot list this host's addresses: %w", err)
	}
	for _, a := range addresses {
		own = append(own, strings.Split(a.String(), "/")[0])
	}
	return own, nil
}

// hasAddress reports whether a result of [Addresses] contains an IP address, in whichever form that is written.
func hasAddress(addresses []string, address string) bool {
	ip := net.ParseIP(address)
	return ip != nil && slices.Contains(addresses, ip.String())
}

// IsLocal reports whether an endpoint is on this host. It does not resolve names.
func IsLocal(endpoint string) bool {
	own, _ := Addresses()
	isOwn := func(host string) bool { return hasAddress(own, host) }
	return etcdclient.OnLoopback(endpoint) || slices.ContainsFunc(etcdclient.Hosts(endpoint), isOwn)
}

// IsOfAnotherHost reports whether etcd neither advertises nor listens at an address of this host, as on the clone of a member.
// It gives a DNS name the benefit of the doubt.
func IsOfAnotherHost(flags []string) bool {
	advertised := etcdflags.Values(flags, "initial-advertise-peer-urls")

	for _, name := range etcdclient.Hosts(slices.Concat(advertised, etcdflags.Values(flags, "listen-peer-urls"))...) {
		ip := net.ParseIP(name)
		if ip == nil || !ip.IsUnspecified() && checkAddress(name) == nil {
			return false
		}
	}
	return len(advertised) > 0
}

// IsNamed reports whether a name or an address is that of this host.
func IsNamed(ctx context.Context, name string) bool {
	own, _ := Addresses()
	hostname, _ := os.Hostname()
	return name == hostname || etcdclient.IsLoopback(name) || IsAt(ctx, "ssh://"+net.JoinHostPort(name, "22"), own)
}

// IsAt reports whether the host of a URL is one of some addresses.
func IsAt(ctx context.Context, rawURL string, addresses []string) bool {
	u, err := url.Parse(rawURL)
	if err != nil {
		return false
	}
	if net.ParseIP(u.Hostname()) != nil {
		return hasAddress(addresses, u.Hostname())
	}
	resolved, _ := LookupHost(ctx, u.Hostname())
	return slices.ContainsFunc(resolved, func(address string) bool { return hasAddress(addresses, address) })
}

// PeerURLLike returns the peer URL for this host in a cluster with another one. Its address is the one with which this host reaches that.
func PeerURLLike(other string) ([]string, error) {
	u, err := url.Parse(other)
	if err != nil {
		return nil, err
	}
	route, err := net.Dial("udp", u.Host) // sends nothing
	if err != nil {
		return nil, fail.WithHint(fmt.Errorf("cannot determine this host's address: %w", err), "give --peer-urls")
	}
	defer route.Close()
	address, _, err := net.SplitHostPort(route.LocalAddr().String())
	return []string{u.Scheme + "://" + net.JoinHostPort(address, u.Port())}, err
}
