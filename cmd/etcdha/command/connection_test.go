package command

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dnstest"
	"github.com/etcdha/etcdha/membership/host"
)

// Flags and variables select the endpoints. DNS has two https:// servers and one http:// server for the
// domain etcd.example, and another service.
func TestEndpoints(t *testing.T) {
	useRecords(t, `
		_etcd-client-ssl._tcp.etcd.example.        SRV 1 0 2379 m1.etcd.example.
		_etcd-client-ssl._tcp.etcd.example.        SRV 2 0 2379 m2.etcd.example.
		_etcd-client._tcp.etcd.example.            SRV 1 0 2379 m3.etcd.example.
		_etcd-client-ssl-events._tcp.etcd.example. SRV 1 0 2379 events.etcd.example.
		_etcd-client._tcp.plain.example.           SRV 1 0 2379 m1.plain.example.`)

	secure := []string{"https://m1.etcd.example:2379", "https://m2.etcd.example:2379"}
	all := append(slices.Clone(secure), "http://m3.etcd.example:2379")
	here := []string{"http://127.0.0.1:1"}

	for _, c := range []struct {
		name, variables, flags string
		want                   []string
		wrong                  string
	}{
		{name: "nothing", want: []string{host.DefaultEndpoint}},
		{name: "endpoints", flags: "--endpoints=http://127.0.0.1:1", want: here},
		{name: "a domain", flags: "--discovery-srv=etcd.example", want: all},
		{name: "a domain, in short", flags: "-d etcd.example", want: all},
		{name: "etcdctl's variable", variables: "ETCDCTL_DISCOVERY_SRV=etcd.example", want: all},
		{
			name:      "a service",
			variables: "ETCDCTL_DISCOVERY_SRV=etcd.example ETCDCTL_DISCOVERY_SRV_NAME=events",
			want:      []string{"https://events.etcd.example:2379"},
		},
		{name: "https:// only", variables: "ETCDCTL_DISCOVERY_SRV=etcd.example ETCDCTL_INSECURE_DISCOVERY=false", want: secure},
		{name: "both flags", flags: "--discovery-srv=etcd.example --endpoints=http://127.0.0.1:1", want: all},
		{name: "a flag over a variable", variables: "ETCDCTL_DISCOVERY_SRV=etcd.example", flags: "--endpoints=http://127.0.0.1:1", want: here},
		{name: "no records", flags: "--discovery-srv=none.example", wrong: "discover etcd in none.example: "},
		{name: "http:// only", flags: "--discovery-srv=plain.example --insecure-discovery=false",
			wrong: "discover etcd in plain.example: the SRV records list no https:// server"},
		{name: "a password", flags: "--endpoints=https://127.0.0.1:1,https://root:hunter2@127.0.0.1:2",
			wrong: "--endpoints: a URL must not contain a password"},
		{name: "a password without a scheme", variables: "ETCDCTL_ENDPOINTS=root:hunter2@127.0.0.1:2",
			wrong: "--endpoints: a URL must not contain a password"},
		{name: "a password in a broken URL", flags: "--endpoints=https://root:hunter%2@127.0.0.1:2",
			wrong: "--endpoints: a URL must not contain a password"},
		{name: "a variable of version 2", variables: "ETCDCTL_ENDPOINT=https://10.0.0.1:2379",
			wrong: "ETCDCTL_ENDPOINT is not an etcdctl v3 variable"},
		{name: "the same beside ours", variables: "ETCDCTL_PEERS=10.0.0.1:2379 ETCDCTL_ENDPOINTS=http://127.0.0.1:1", want: here},
		{
			name:      "other variables",
			variables: "ETCDCTL_API=3 ETCDCTL_DISCOVERY_SRV_NAME=events ETCDHA_S3_ENDPOINT=https://s3.example",
			want:      []string{host.DefaultEndpoint},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			for variable := range strings.FieldsSeq(c.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}

			config, err := connectionOf(t, strings.Fields(c.flags)...)
			if c.wrong != "" {
				if err == nil {
					t.Fatalf("got no error, want %q", c.wrong)
				}
				if !strings.HasPrefix(err.Error(), c.wrong) {
					t.Errorf("got the error %q, want the prefix %q", err, c.wrong)
				}
				if fail.Hint(err).IsZero() {
					t.Errorf("the error %q has no hint", err)
				}
				if said := err.Error() + fail.Hint(err).Text; strings.Contains(said, "hunter") {
					t.Errorf("the output contains the password: %q", said)
				}
				return
			}
			if err != nil || !slices.Equal(config.Endpoints, c.want) {
				t.Errorf("%q, %v; want %q", config.Endpoints, err, c.want)
			}
		})
	}
}

// A flag that is empty, as with an unset variable of the shell, does not select the default endpoint.
func TestEmptyFlagIsNotTheDefault(t *testing.T) {
	err := runApp(t.Context(), newApp("test"), []string{"etcdha", "member", "list", "--discovery-srv="})
	if !errors.Is(err, fail.ErrUsage) || err.Error() != "--discovery-srv: its value is empty" {
		t.Error(err)
	}
}

// Commands in hints and "next" lines repeat the connection flags without passwords.
func TestPrintedConnectionFlagsOmitPasswords(t *testing.T) {
	line := "-d etcd.example --insecure-discovery=false --cacert ca.crt --insecure-skip-tls-verify " +
		"--user root:hunter2 --password hunter3 --command-timeout 9s"
	want := " --discovery-srv etcd.example --insecure-discovery=false --cacert ca.crt " +
		"--insecure-skip-tls-verify=true --user root --command-timeout 9s"
	for _, args := range []string{line, want} {
		o := new(option.Connection)
		app := &cli.App{Commands: []*cli.Command{
			{Name: "look", Flags: o.Flags(), Action: cmdline.Action(func(_ context.Context, c *cmdline.Call, _ *option.Connection) error {
				if got := option.RepeatConnection(c); got != want {
					t.Errorf("%s, expected\n%s", got, want)
				}
				return nil
			}, o)},
		}}
		if err := runApp(t.Context(), app, append([]string{"etcdha", "look"}, strings.Fields(args)...)); err != nil {
			t.Fatal(err)
		}
	}
}

// connectionOf reads the connection flags of a command line.
func connectionOf(t *testing.T, args ...string) (config etcdclient.Config, err error) {
	t.Helper()
	o := new(option.Connection)
	app := &cli.App{ErrWriter: io.Discard, Commands: []*cli.Command{
		{Name: "look", Flags: o.Flags(), Action: cmdline.Action(func(ctx context.Context, c *cmdline.Call, o *option.Connection) error {
			config, err = o.Config(ctx, c)
			return nil
		}, o)},
	}}
	if err := runApp(t.Context(), app, append([]string{"etcdha", "look"}, args...)); err != nil {
		t.Fatal(err)
	}
	return config, err
}

// useRecords replaces DNS by a server on loopback.
func useRecords(t *testing.T, records string) {
	t.Helper()
	zone, err := dnstest.Parse(records)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go zone.Serve(conn)
	before := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = before })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
}
