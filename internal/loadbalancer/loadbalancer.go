// Package loadbalancer writes the configuration of a load balancer for kube-apiservers, and finds out from outside which
// apiservers answer behind one.
//
// A load balancer passes the bytes on and does not end TLS, because apiservers know many clients by their certificates.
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

// Programs for which there is a configuration.
const (
	HAProxy = "haproxy"
	NGINX   = "nginx"
)

// Port is the port of an apiserver, unless it has another one.
const Port = 6443

// Server is an apiserver. It has an IP address, since the API must not depend on DNS.
type Server struct {
	Name    string // in logs and statistics; "" is its address
	Address netip.AddrPort
}

// Front is a load balancer in front of apiservers.
type Front struct {
	Listen    netip.AddrPort // [::] is all addresses, also those of IPv4; without an IP address: [::] or 0.0.0.0, as the servers have
	Servers   []Server
	Anonymous Anonymous // the health check has to know it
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

// parseAddress refuses zones, which may contain any text: it would become a part of the configuration.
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

// Render returns the configuration file of a program.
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
	f.Servers = named(f.Servers)
	var file bytes.Buffer
	err := templates.ExecuteTemplate(&file, program, f)
	return file.Bytes(), err
}

// anyAddress returns 0.0.0.0, or [::] if all servers have IPv6 addresses: their clients may have no others.
func anyAddress(servers []Server) netip.Addr {
	if slices.ContainsFunc(servers, func(s Server) bool { return s.Address.Addr().Is4() }) {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}

// BothFamilies reports whether the load balancer listens for IPv6 and IPv4.
func (f Front) BothFamilies() bool { return f.Listen.Addr() == netip.IPv6Unspecified() }

// plain matches the names that need no quotes in a configuration.
var plain = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)

// named returns the servers in order, each with a name of its own.
func named(servers []Server) []Server {
	servers = slices.Clone(servers)
	slices.SortFunc(servers, func(a, b Server) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.Address.Compare(b.Address))
	})
	used := make(map[string]bool)
	for i := range servers {
		s := &servers[i]
		if !plain.MatchString(s.Name) || used[s.Name] {
			s.Name = fmt.Sprintf("%s:%d", s.Address.Addr(), s.Address.Port())
		}
		used[s.Name] = true
	}
	return servers
}
