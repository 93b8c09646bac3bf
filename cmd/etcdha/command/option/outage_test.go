package option

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
)

func TestNoCommandAdvisesStartingAnEmptiedEtcd(t *testing.T) {
	own, other := closedURL(t), closedURL(t)
	dir := useEtcd(t, own)
	remedy := installer.EmptiedHint(installer.Recover).Text

	if got, want := hintOfCommand(t, own, nil), "etcd's data is gone from "+dir+" on this host\n"+remedy; got != want {
		t.Errorf("hint: %s\nwant: %s", got, want)
	}

	keepsHint := func(name, hint string) {
		if hint == "" || strings.Contains(hint, remedy) {
			t.Errorf("%s: hint: %s", name, hint)
		}
	}
	keepsHint("another etcd", hintOfCommand(t, other, nil))
	keepsHint("a store", hintOfCommand(t, own, fail.WithHint(fail.As(fail.ErrUnavailable, errors.New("connection refused")), "check it")))

	writeFile(t, filepath.Join(dir, "member/wal/0-0.wal"), "")
	keepsHint("an etcd with data", hintOfCommand(t, own, nil))
}

func TestASilentDefaultEndpointIsNotTakenForAnOutage(t *testing.T) {
	before := setupFor
	t.Cleanup(func() { setupFor = before })
	setupFor = func([]string) (*etcdflags.Setup, error) { return etcdflags.OfHost(t.TempDir()), nil }

	refused := etcdclient.Explain(host.DefaultEndpoint, errors.New("connection refused"))
	hint := fail.Hint(ExplainOutage(t.Context(), etcdclient.Config{Endpoints: []string{host.DefaultEndpoint}}, refused))
	first, _, _ := strings.Cut(hint.Text, "\n")
	expect.Contains(t, first, "--endpoints")
}

// hintOfCommand runs a command that asks an endpoint, and returns its hint. If failure is not nil, the command ends with it.
func hintOfCommand(t *testing.T, endpoint string, failure error) string {
	t.Helper()
	ask := func(ctx context.Context, c *cmdline.Call, o *Connection) error {
		config, err := o.Config(ctx, c)
		expect.NoError(t, err)
		if failure != nil {
			return failure
		}
		return WithRecoveryOrder(config.Answers(ctx, endpoint), config.Endpoints)
	}

	o := new(Connection)
	app := &cli.App{ErrWriter: io.Discard, Commands: []*cli.Command{{Name: "ask", Flags: o.Flags(), Action: cmdline.Action(ask, o)}}}
	return fail.Hint(app.RunContext(t.Context(), []string{"etcdha", "ask", "--endpoints", endpoint})).Text
}

// useEtcd gives this host an etcd with an empty data directory until the test ends, and returns that directory.
func useEtcd(t *testing.T, url string) string {
	t.Helper()
	root, dir := t.TempDir(), t.TempDir()
	writeFile(t, filepath.Join(root, "etc/systemd/system/etcd.service"),
		"[Service]\nExecStart=/usr/bin/etcd --data-dir="+dir+" --listen-client-urls="+url+"\n")

	before := setupFor
	t.Cleanup(func() { setupFor = before })
	setupFor = func([]string) (*etcdflags.Setup, error) { return etcdflags.OfHost(root), nil }
	return dir
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
	expect.NoError(t, os.WriteFile(name, []byte(text), 0o600))
}

// closedURL returns a URL on loopback at which nothing listens.
func closedURL(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	expect.NoError(t, listener.Close())
	return "http://" + listener.Addr().String()
}
