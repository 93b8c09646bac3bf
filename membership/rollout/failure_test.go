package rollout

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net/rpc"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/provision"
)

// Under the name ssh, the test binary imitates a host.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "ssh" {
		m.Run()
		return
	}
	_ = rpc.RegisterName("host", idleHost{}) // otherwise each call fails
	_, _ = io.WriteString(os.Stdout, "etcdha-login: ready\n")
	rpc.ServeConn(struct {
		io.Reader
		io.WriteCloser
	}{os.Stdin, os.Stdout})
}

// idleHost runs nothing, and reports success.
type idleHost struct{}

func (idleHost) Run(_ remote.Request, result *remote.Result) error {
	result.Stdout = "{}"
	return nil
}

// onWait is a [Progress] that is called when the rollout waits.
type onWait func()

func (onWait) Doing(string)     {}
func (onWait) Done(string)      {}
func (f onWait) Waiting(string) { f() }

// newRollout returns a rollout with one idle host, and without endpoints.
func newRollout(t *testing.T) (*Rollout, *machine) {
	self, err := os.Executable()
	expect.NoError(t, err)
	dir := t.TempDir()
	expect.NoError(t, os.Symlink(self, filepath.Join(dir, "ssh")))
	t.Setenv("PATH", dir)
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	conn, err := remote.Dial(t.Context(), remote.Destination{Host: "cp1"}, remote.Program{})
	expect.NoError(t, err)
	t.Cleanup(conn.Close)
	r := &Rollout{Options: Options{Now: time.Now, Wait: time.Minute, Progress: onWait(func() {})}, seen: new(membership.Observation)}
	return r, &machine{rollout: r, conn: conn}
}

// fullRegistry has two reports of one host, and refuses to delete them.
type fullRegistry struct {
	apiserver.Registry
	tried []string
}

func (*fullRegistry) Endpoints(context.Context) ([]apiserver.Endpoint, error) {
	return []apiserver.Endpoint{{Report: &apiserver.Report{Host: "cp2", File: "a"}}, {Report: &apiserver.Report{Host: "cp2", File: "b"}}}, nil
}

func (r *fullRegistry) Forget(_ context.Context, report apiserver.Report) error {
	r.tried = append(r.tried, report.File)
	return errors.New("database space exceeded")
}

func TestDeletionOfReportsEndsAtTheFirstFailure(t *testing.T) {
	r, h := newRollout(t)
	registry := new(fullRegistry)
	r.Apiservers = &controlplane.Apiservers{Options: controlplane.Options{Registry: registry}}
	r.journal.Arrivals = []*arrival{{place: place{host: h}}}
	d := &departure{place: place{Name: "cp2", PeerURLs: []string{"https://cp2:2380"}}}
	expect.Contains(t, r.deleteNode(t.Context(), d), "space exceeded")
	if !slices.Equal(registry.tried, []string{"a"}) {
		t.Errorf("tried to delete %q, want only a", registry.tried)
	}
}

// The renewal for apiservers begins with an observation.
func TestApiserversAreNotRenewedIfTheWaitForMembersFails(t *testing.T) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	expect.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	expect.NoError(t, err)
	expired := new(provision.Renewable)
	expired.Issued = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})

	rollout, h := newRollout(t)
	member := &turn{host: h, change: provision.Change{Certificates: []*provision.Renewable{expired}}}
	r := &Restarts{Rollout: rollout, turns: []*turn{member}, lacksClients: true}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r.Progress = onWait(func() {
		r.unseen = nil
		cancel()
	})
	expect.Contains(t, r.renewExpired(ctx), "context canceled")
	if r.unseen != nil {
		t.Errorf("the cluster was observed again after the failure: %v", r.unseen)
	}
}
