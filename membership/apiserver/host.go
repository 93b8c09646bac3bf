package apiserver

import "github.com/etcdha/etcdha/internal/node/ipaddress"

// addresses returns the addresses of the host's interfaces, without loopback.
func addresses() (own []string, err error) {
	all, err := ipaddress.All()
	for _, ip := range all {
		if !ip.IsLoopback() && !ip.IsLinkLocalUnicast() {
			own = append(own, ip.String())
		}
	}
	return own, err
}
