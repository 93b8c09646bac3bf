package apiserver

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// defaultPort is the default of kube-apiserver's --secure-port.
const defaultPort = "6443"

// Certificates returns the host paths of the CA, client certificate and key that an apiserver uses for etcd. A path is
// empty if its flag is not set.
func Certificates(f *etcdservers.File) (ca, cert, key string) {
	return hostFile(f, "--etcd-cafile"), hostFile(f, "--etcd-certfile"), hostFile(f, "--etcd-keyfile")
}

// Secure reports whether an apiserver speaks TLS to etcd.
func Secure(f *etcdservers.File) bool {
	ca, cert, _ := Certificates(f)
	return ca != "" || cert != ""
}

// OwnAddress returns the local address of the apiserver configured in f, such as 127.0.0.1:6443.
func OwnAddress(f *etcdservers.File) string {
	port, _ := f.Value("--secure-port")
	host, _ := f.Value("--bind-address")
	if addr, err := netip.ParseAddr(host); err == nil && addr.IsUnspecified() {
		host = ""
		if addr.Is6() {
			host = "::1"
		}
	}

	return net.JoinHostPort(cmp.Or(host, "127.0.0.1"), cmp.Or(port, defaultPort))
}

// Announced returns the addresses that an apiserver may have published in the Endpoints object default/kubernetes. If
// the apiserver's flags name no specific address, Announced returns all of the host's addresses.
func Announced(f *etcdservers.File, host Host) ([]string, error) {
	for _, flag := range []string{"--advertise-address", "--bind-address"} {
		value, _ := f.Value(flag)
		if addr, err := netip.ParseAddr(value); err == nil && !addr.IsUnspecified() && !addr.IsLoopback() {
			return []string{addr.String()}, nil
		}
	}

	addresses, err := host.Addresses()
	if err != nil {
		return nil, fmt.Errorf("cannot list this host's addresses: %w", err)
	}
	return addresses, nil
}

// OwnAddresses returns the addresses by which an etcd member on the apiserver's host is recognized. They are the host's
// interface addresses plus the apiserver's advertised address, which need not be on an interface.
func OwnAddresses(f *etcdservers.File, host Host) ([]string, error) {
	own, err := host.Addresses()
	if err != nil {
		return nil, fmt.Errorf("cannot list this host's addresses: %w", err)
	}

	announced, err := Announced(f, host)
	if err != nil {
		return nil, err
	}

	for _, a := range announced {
		if !slices.Contains(own, a) {
			own = append(own, a)
		}
	}
	return own, nil
}

// hostFile returns the host path of the file that a flag names, or "" if the flag is not set.
func hostFile(f *etcdservers.File, flag string) string {
	name, _ := f.Value(flag)
	if name == "" {
		return ""
	}
	return f.HostPath(name)
}
