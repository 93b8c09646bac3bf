package server

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

// Check reports each unusable file with its line and key.
func TestCheck(t *testing.T) {
	s := newServed(t, config.Server{})
	ca := pkitest.New(t)
	certFile, keyFile := ca.Issue(t, "tls")
	other, _ := ca.Issue(t, "other")
	empty, none := s.file("empty", "\n"), filepath.Join(s.dir, "none")
	absent := "open " + none + ": no such file or directory"

	for name, c := range map[string]struct {
		config config.Server
		want   []string
	}{
		"no files":  {config.Server{Listen: loopback}, nil},
		"all files": {config.Server{CertFile: certFile, KeyFile: keyFile, ClientCAFile: other, TokenFile: s.file("token", "t0ken")}, nil},
		"no pair":   {config.Server{CertFile: none, KeyFile: none}, []string{"server.certFile: " + absent, "server.keyFile: " + absent}},
		"no key":    {config.Server{CertFile: certFile, KeyFile: none}, []string{"server.keyFile: " + absent}},
		"the key of another certificate": {
			config.Server{CertFile: other, KeyFile: keyFile},
			[]string{"server.certFile: read the server's certificate: tls: private key"},
		},
		"no CA, no token": {config.Server{ClientCAFile: keyFile, TokenFile: empty},
			[]string{"server.clientCAFile: read the client CA: the file has no certificate; it contains: private key",
				"server.tokenFile: cannot read the token: the first line of the file is empty"}},
		"no token file": {config.Server{TokenFile: none}, []string{"server.tokenFile: " + absent}},
	} {
		t.Run(name, func(t *testing.T) {
			c.config.Line = 3
			got := Check("etcdha.yaml", c.config)
			if len(got) != len(c.want) {
				t.Fatalf("%v, want %q", got, c.want)
			}
			for i, want := range c.want {
				if line := got[i].Error(); !strings.HasPrefix(line, "etcdha.yaml:3: "+want) || got[i].Fix == "" {
					t.Errorf("%q, want %q", line, want)
				}
			}
		})
	}
}

// An address in use may be free when the daemon is started again. So it is not a usage error, and the error
// names the address once.
func TestAddressInUse(t *testing.T) {
	taken, err := net.Listen("tcp", loopback)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	at := taken.Addr().String()
	_, err = Listen(newServed(t, config.Server{Listen: at}).options)
	expect.Equal(t, "error", fmt.Sprint(err), "listen at "+at+": bind: address already in use")
	if errors.Is(err, fail.ErrUsage) {
		t.Errorf("got the usage error %v, want another kind", err)
	}
}
