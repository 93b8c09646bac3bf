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

// Certificates returns the paths on the host of an apiserver's CA, client certificate and
// key for etcd; "" for each that is not set.
func Certificates(f *etcdservers.File) (ca, cert, key string) {
	return hostFile(f, "--etcd-cafile"), hostFile(f, "--etcd-certfile"), hostFile(f, "--etcd-keyfile")
}

// Secure reports whether an apiserver speaks TLS to etcd.
func Secure(f *etcdservers.File) bool {
	ca, cert, _ := Certificates(f)
	return ca != "" || cert != ""
}

// OwnAddress returns the address of a file's apiserver on its own host, such as
// 127.0.0.1:6443.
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

// Announced returns the addresses that an apiserver may have announced in
// default/kubernetes: the one in its flags, or else all of its host.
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

// OwnAddresses returns the addresses that identify an etcd member on the apiserver's host:
// those of the host, and those that the apiserver announces, which need not be on an
// interface.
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

// hostFile returns the path on the host of the file that a flag names, or "".
func hostFile(f *etcdservers.File, flag string) string {
	name, _ := f.Value(flag)
	if name == "" {
		return ""
	}
	return f.HostPath(name)
}
