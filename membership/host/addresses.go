package host

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// LookupHost resolves a host name. Tests replace it.
var LookupHost = net.DefaultResolver.LookupHost

// IsOwnAddress reports whether an IP address belongs to this host. Tests replace it.
var IsOwnAddress = func(address string) bool { return ipaddress.IsOwn(net.ParseIP(address)) }

// Addresses returns the IP addresses of all interfaces of this host.
func Addresses() (own []string, err error) {
	all, err := ipaddress.All()
	for _, ip := range all {
		own = append(own, ip.String())
	}
	return own, err
}

// hasAddress reports whether addresses, a result of [Addresses], contains an IP address in any notation.
func hasAddress(addresses []string, address string) bool {
	ip := net.ParseIP(address)
	return ip != nil && slices.Contains(addresses, ip.String())
}

// IsLocal reports whether an endpoint is on this host. It does not resolve names.
func IsLocal(endpoint string) bool {
	return etcdclient.OnLoopback(endpoint) || slices.ContainsFunc(etcdclient.Hosts(endpoint), IsOwnAddress)
}

// LeadsHere is like [IsLocal], but also resolves a name, and knows the address of this host's member behind NAT. The name of a clone's
// original, or of a load balancer, leads elsewhere.
func LeadsHere(ctx context.Context, endpoint string) bool {
	return leadsToInterface(ctx, endpoint) || isNATAddress(etcdflags.OfHost("/").Flags, endpoint)
}

func leadsToInterface(ctx context.Context, endpoint string) bool {
	return IsLocal(endpoint) || slices.ContainsFunc(resolve(ctx, endpoint), IsOwnAddress)
}

// isNATAddress reports whether an endpoint has the IP address that an etcd advertises to its peers, while that etcd listens for them
// at an address of this host. An etcd that listens at all addresses does not count, because a clone has the same flags.
func isNATAddress(flags []string, endpoint string) bool {
	advertised := etcdclient.Hosts(etcdflags.Values(flags, "initial-advertise-peer-urls")...)
	isAdvertised := func(address string) bool { return net.ParseIP(address) != nil && slices.Contains(advertised, address) }

	listening := etcdclient.Hosts(etcdflags.Values(flags, "listen-peer-urls")...)
	isOwn := func(address string) bool { return net.ParseIP(address).IsGlobalUnicast() && IsOwnAddress(address) }

	return slices.ContainsFunc(etcdclient.Hosts(endpoint), isAdvertised) && slices.ContainsFunc(listening, isOwn)
}

// IsLoopbackName reports whether an endpoint has a name other than localhost that resolves only to loopback addresses. Debian's
// /etc/hosts gives a host's own name the address 127.0.1.1.
func IsLoopbackName(ctx context.Context, endpoint string) bool {
	if etcdclient.OnLoopback(endpoint) {
		return false
	}

	addresses := resolve(ctx, endpoint)
	return len(addresses) > 0 && !slices.ContainsFunc(addresses, func(address string) bool { return !ipaddress.IsLoopback(address) })
}

// CheckOwnName returns an error if endpoint, the URL of this host's member, has a name that resolves to a loopback address at which
// the member does not listen. flags are the member's settings.
func CheckOwnName(ctx context.Context, endpoint string, flags []string) error {
	if !IsLoopbackName(ctx, endpoint) {
		return nil
	}

	name, addresses := etcdclient.Hosts(endpoint)[0], resolve(ctx, endpoint)
	for _, listening := range etcdclient.Hosts(etcdflags.Values(flags, "listen-client-urls")...) {
		if net.ParseIP(listening).IsUnspecified() || slices.Contains(addresses, listening) {
			return nil
		}
	}
	return fail.WithHint(fmt.Errorf("%s resolves to %s on its own host, where etcd does not listen", name, addresses[0]),
		"%s", etcdclient.LoopbackNameHint(name))
}

// resolve returns the addresses of an endpoint's host, or nil if the lookup fails.
func resolve(ctx context.Context, endpoint string) (addresses []string) {
	const lookupTimeout = 2 * time.Second
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	for _, name := range etcdclient.Hosts(endpoint) {
		addresses, _ = LookupHost(ctx, name) // a name that does not resolve leads nowhere
	}
	return addresses
}

// IsOfAnotherHost reports whether etcd neither advertises nor listens at an address of this host, as happens on a clone
// of a member's machine. A DNS name is assumed to belong to this host.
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

// IsNamed reports whether a host name or an IP address belongs to this host.
func IsNamed(ctx context.Context, name string) bool {
	hostname, _ := os.Hostname()
	return name == hostname || leadsToInterface(ctx, "ssh://"+net.JoinHostPort(name, "22"))
}

// IsAt reports whether the host in a URL is, or resolves to, one of the given IP addresses.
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

// PeerURLLike returns a peer URL for this host, with the scheme and port of another member's peer URL. Its address is
// the source address that this host uses to reach that member.
func PeerURLLike(other string) ([]string, error) {
	u, err := url.Parse(other)
	if err != nil {
		return nil, err
	}

	address, err := ipaddress.Source(u.Host)
	if err != nil {
		return nil, fail.WithHint(fmt.Errorf("cannot determine this host's address: %w", err), "give --peer-urls")
	}
	return []string{u.Scheme + "://" + net.JoinHostPort(address, u.Port())}, nil
}
