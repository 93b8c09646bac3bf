package ipaddress

import (
	"net"
	"testing"
)

func TestIsOwn(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.1": true, "127.0.1.1": true, "::1": true,
		"203.0.113.1": false, "0.0.0.0": false, "a-name": false,
	} {
		if got := IsOwn(net.ParseIP(address)); got != want {
			t.Errorf("%s: got %t, want %t", address, got, want)
		}
	}
}

// Without netlink, IsOwn relies on the route. No interface has 127.0.0.2.
func TestRouteShowsTheAddressOfAnInterface(t *testing.T) {
	for address, want := range map[string]bool{"127.0.0.1": true, "127.0.0.2": false} {
		if got := isOwnSource(net.ParseIP(address)); got != want {
			t.Errorf("%s: got %t, want %t", address, got, want)
		}
	}
}
