// Package loadbalancer renders load balancer configurations for kube-apiservers. It also probes a load balancer to find
// out which apiservers respond behind it.
//
// The load balancer must pass TCP through without terminating TLS, because apiservers identify many clients by their certificates.
package loadbalancer

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/etcdha/etcdha/internal/fail"
)

// Load balancer programs that [Front.Render] supports.
const (
	HAProxy = "haproxy"
	NGINX   = "nginx"
)

// Port is the default port of an apiserver.
const Port = 6443

// Server is an apiserver behind the load balancer. It is specified by IP address, because the API must not depend on DNS.
type Server struct {
	Name    string // shown in logs and statistics; defaults to the address
	Address netip.AddrPort
}

// Front is a load balancer in front of apiservers.
type Front struct {
	// Listen is the address to listen on. [::] means all IPv6 and IPv4 addresses. If only the port is set, the address is
	// [::] when all servers use IPv6, and 0.0.0.0 otherwise.
	Listen netip.AddrPort

	Servers   []Server
	Anonymous Anonymous // decides whether the health check needs a client certificate
}

// ParseListen reads the address on which a load balancer listens: IP, IP:PORT or :PORT. Without a port, it is [Port].
func ParseListen(s string) (netip.AddrPort, error) {
	port, anywhere := strings.CutPrefix(s, ":")
	if !anywhere || strings.HasPrefix(port, ":") { // IPv6
		return parseAddress(s)
	}

	address, err := parseAddress("0.0.0.0:" + port)
	if err != nil {
		return netip.AddrPort{}, invalidAddress(s)
	}
	return netip.AddrPortFrom(netip.Addr{}, address.Port()), nil
}

// ParseServer reads the address of an apiserver: IP or IP:PORT. Without a port, it is [Port].
func ParseServer(s string) (netip.AddrPort, error) {
	address, err := parseAddress(s)
	if err == nil && address.Addr().IsUnspecified() {
		return netip.AddrPort{}, fmt.Errorf("%q is a wildcard address, not the address of a specific apiserver", s)
	}
	return address, err
}

// parseAddress parses IP or IP:PORT. It rejects IPv6 zones, because a zone can contain arbitrary text that would end up in
// the configuration file.
func parseAddress(s string) (netip.AddrPort, error) {
	if ip, err := netip.ParseAddr(s); err == nil && ip.Zone() == "" {
		return netip.AddrPortFrom(ip, Port), nil
	}
	address, err := netip.ParseAddrPort(s)
	if err != nil || address.Port() == 0 || address.Addr().Zone() != "" {
		return netip.AddrPort{}, invalidAddress(s)
	}
	return address, nil
}

func invalidAddress(s string) error { return fmt.Errorf("%q is not an IP address with a port", s) }

//go:embed templates
var files embed.FS

var templates = template.Must(template.ParseFS(files, "templates/*"))

// Render returns the configuration file for a load balancer program, [HAProxy] or [NGINX].
func (f Front) Render(program string) ([]byte, error) {
	if len(f.Servers) == 0 {
		return nil, fail.Usagef("a load balancer needs at least one apiserver")
	}

	if !f.Listen.Addr().IsValid() {
		f.Listen = netip.AddrPortFrom(anyAddress(f.Servers), f.Listen.Port())
	}
	if slices.ContainsFunc(f.Servers, func(s Server) bool { return s.Address == f.Listen }) {
		return nil, fail.Usagef("%s is the address of an apiserver: the load balancer needs its own address", f.Listen)
	}

	f.Servers = withUniqueNames(f.Servers)
	var file bytes.Buffer
	err := templates.ExecuteTemplate(&file, program, f)
	return file.Bytes(), err
}

// anyAddress returns the wildcard address to listen on. The default is 0.0.0.0. If all servers use IPv6, the result is
// [::], because their clients may have only IPv6 too.
func anyAddress(servers []Server) netip.Addr {
	if slices.ContainsFunc(servers, func(s Server) bool { return s.Address.Addr().Is4() }) {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}

// BothFamilies reports whether the load balancer listens for IPv6 and IPv4.
func (f Front) BothFamilies() bool { return f.Listen.Addr() == netip.IPv6Unspecified() }

// unquotedName matches the names that need no quotes in a configuration.
var unquotedName = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)

// withUniqueNames returns a sorted copy of the servers in which every name is unique. A server whose name is empty, repeated or in
// need of quotes is named after its address.
func withUniqueNames(servers []Server) []Server {
	servers = slices.Clone(servers)
	slices.SortFunc(servers, func(a, b Server) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.Address.Compare(b.Address))
	})

	used := make(map[string]bool)
	for i := range servers {
		s := &servers[i]
		if !unquotedName.MatchString(s.Name) || used[s.Name] {
			s.Name = fmt.Sprintf("%s:%d", s.Address.Addr(), s.Address.Port())
		}
		used[s.Name] = true
	}
	return servers
}
