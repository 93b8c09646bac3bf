package host

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The member of a host is found by the addresses in its peer URLs, or by those of their host names.
func TestIsAt(t *testing.T) {
	before := LookupHost
	t.Cleanup(func() { LookupHost = before })
	LookupHost = func(_ context.Context, host string) ([]string, error) {
		if host == "m1.example" {
			return []string{"203.0.113.9", "10.0.0.1"}, nil
		}
		return nil, errors.New("no such host")
	}
	own := []string{"127.0.0.1", "10.0.0.1", "fd00::1"}
	for url, want := range map[string]bool{
		"https://10.0.0.1:2380": true, "https://[fd00:0::1]:2380": true, "https://m1.example:2380": true,
		"https://10.0.0.11:2380": false, "https://m2.example:2380": false,
	} {
		if got := IsAt(t.Context(), url, own); got != want {
			t.Errorf("%s: %t", url, got)
		}
	}
}

func TestTheAddressOfNATIsOnlyThatOfAMemberThatListensHere(t *testing.T) {
	original := IsOwnAddress
	t.Cleanup(func() { IsOwnAddress = original })
	IsOwnAddress = func(address string) bool { return address == "192.0.2.1" }

	for listening, want := range map[string]bool{"192.0.2.1": true, "192.0.2.2": false, "0.0.0.0": false, "127.0.0.1": false} {
		flags := []string{"--initial-advertise-peer-urls=https://198.51.100.1:2380", "--listen-peer-urls=https://" + listening + ":2380"}

		expect.Equal(t, listening, isNATAddress(flags, "https://198.51.100.1:2379"), want)
		expect.Equal(t, listening+", another member", isNATAddress(flags, "https://198.51.100.2:2379"), false)
	}
}

func TestOwnAddressInAnotherForm(t *testing.T) {
	own, err := Addresses()
	expect.NoError(t, err)

	for _, address := range own {
		url := "https://[" + strings.ToUpper(address) + "]:2379"
		if net.ParseIP(address).To4() != nil {
			url = "https://[::ffff:" + address + "]:2379"
		}

		if !IsLocal(url) || !IsAt(t.Context(), url, own) {
			t.Errorf("%s is not on this host", url)
		}
	}
}
