package loadbalancer

import (
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

var update = flag.Bool("update", false, "write the files in testdata anew")

// e2e/controlplane has haproxy and nginx accept and run the files that are compared here.
func TestRender(t *testing.T) {
	server := func(name, address string) Server { return Server{name, netip.MustParseAddrPort(address)} }
	three := []Server{server("cp-3", "192.0.2.12:6443"), server("cp-1", "192.0.2.10:6443"), server("cp-2", "192.0.2.11:6443")}
	anywhere := netip.AddrPortFrom(netip.Addr{}, Port)
	for name, f := range map[string]Front{
		"three":   {Listen: anywhere, Servers: three, Anonymous: Allowed},
		"unknown": {Listen: anywhere, Servers: []Server{server("cp-1", "[2001:db8::1]:6443"), server("cp-2", "[2001:db8::2]:6443")}},
		"strange": {Listen: netip.MustParseAddrPort("[::]:8443"), Anonymous: Refused, Servers: []Server{
			server("", "192.0.2.10:6443"),
			server("cp-2", "[2001:db8::2]:6443"),
			server("cp-2", "[2001:db8::2]:6444"), // two on one node
			server("cp-3\n    mode http", "192.0.2.12:443"),
		}},
	} {
		for program, extension := range map[string]string{HAProxy: ".cfg", NGINX: ".conf"} {
			got, err := f.Render(program)
			if err != nil {
				t.Fatal(err)
			}
			file := filepath.Join("testdata", name+extension)
			if *update {
				if err := os.WriteFile(file, got, 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if want, err := os.ReadFile(file); err != nil || string(got) != string(want) {
				t.Errorf("%s differs (%v); -update writes it. Now:\n%s", file, err, got)
			}
		}
	}
}

func TestRenderRefuses(t *testing.T) {
	address := netip.MustParseAddrPort("192.0.2.10:6443")
	for what, f := range map[string]Front{
		"no apiserver":                {Listen: address},
		"the address of an apiserver": {Listen: address, Servers: []Server{{Address: address}}},
	} {
		if file, err := f.Render(HAProxy); !errors.Is(err, fail.ErrUsage) {
			t.Errorf("%s: %v\n%s", what, err, file)
		}
	}
}

func TestParseAddresses(t *testing.T) {
	for typed, want := range map[string]struct{ listen, server string }{
		"192.0.2.10":         {"192.0.2.10:6443", "192.0.2.10:6443"},
		"192.0.2.10:443":     {"192.0.2.10:443", "192.0.2.10:443"},
		"2001:db8::1":        {"[2001:db8::1]:6443", "[2001:db8::1]:6443"},
		":8443":              {":8443", ""},
		"[::]:8443":          {"[::]:8443", ""},
		"::":                 {"[::]:6443", ""},
		"0.0.0.0:8443":       {"0.0.0.0:8443", ""},
		"cp-1:6443":          {},
		"6443":               {},
		":0":                 {},
		":":                  {},
		"":                   {},
		"fe80::1%eth0 check": {},
		"[fe80::1%\n    server other 192.0.2.66:6443\n]:6443": {}, // as a Pod could have in its --advertise-address
	} {
		for what, c := range map[string]struct {
			parse func(string) (netip.AddrPort, error)
			want  string
		}{"listen": {ParseListen, want.listen}, "server": {ParseServer, want.server}} {
			address, err := c.parse(typed)
			got := address.String()
			if !address.Addr().IsValid() {
				got = fmt.Sprintf(":%d", address.Port())
			}
			expect.Equal(t, fmt.Sprintf("%s %q: refused (%v)", what, typed, err), err != nil, c.want == "")
			if err == nil {
				expect.Equal(t, fmt.Sprintf("%s %q", what, typed), got, c.want)
			}
		}
	}
}
