// Package ipaddress finds the IP addresses of this host.
package ipaddress

import (
	"fmt"
	"net"
	"slices"
)

// All returns the addresses of all interfaces. It needs netlink, which the sandbox of the etcdha service forbids.
func All() ([]net.IP, error) {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("cannot list this host's addresses: %w", err)
	}

	var all []net.IP
	for _, a := range addresses {
		if network, ok := a.(*net.IPNet); ok {
			all = append(all, network.IP)
		}
	}
	return all, nil
}

// IsLoopback reports whether a host is localhost or a loopback address. It does not resolve names.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// IsOwn reports whether ip is a loopback address or an address of this host. It also works where [All] fails.
func IsOwn(ip net.IP) bool {
	if ip == nil || ip.IsLoopback() {
		return ip != nil
	}

	if all, err := All(); err == nil {
		return slices.ContainsFunc(all, ip.Equal)
	}
	return isOwnSource(ip)
}

// isOwnSource reports whether the route to ip has ip as its source, which holds for the host's own addresses.
func isOwnSource(ip net.IP) bool {
	source, err := Source(net.JoinHostPort(ip.String(), "9")) // any port will do
	return err == nil && net.ParseIP(source).Equal(ip)
}

// Source returns the address from which this host would connect to HOST:PORT.
func Source(hostPort string) (string, error) {
	route, err := net.Dial("udp", hostPort) // dialing UDP sends no packet
	if err != nil {
		return "", err
	}
	defer route.Close()

	address, _, err := net.SplitHostPort(route.LocalAddr().String())
	return address, err
}
