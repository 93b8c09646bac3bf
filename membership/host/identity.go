package host

import (
	"context"
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
)

// An Identity lists the names and addresses that lead to a host. Behind one-to-one NAT, the address of the host's member is on none
// of its interfaces.
type Identity struct {
	Addresses []string // the addresses of its interfaces, as [Addresses] returns them
	Aliases   []string // the names and addresses by which it was reached
	PeerURLs  []string // the peer URLs of its member
}

// Has reports whether a name or an address is the host's. It does not resolve names.
func (i Identity) Has(address string) bool {
	known := slices.Concat(i.Addresses, i.Aliases, etcdclient.Hosts(i.PeerURLs...))
	return slices.Contains(known, address) || hasAddress(known, address)
}

// IsAt is like [Identity.Has], but also resolves a name.
func (i Identity) IsAt(ctx context.Context, address string) bool {
	if i.Has(address) || net.ParseIP(address) != nil {
		return i.Has(address)
	}

	resolved, _ := LookupHost(ctx, address) // a name that does not resolve leads nowhere
	return slices.ContainsFunc(resolved, i.Has)
}
