package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const capturingYAML = `
server: {listen: "unix://%s"}
stores: {disk: {url: %q}}
clusters:
- name: production
  endpoints: %s
  tls: %s
  stores: [disk]
  encryption: {recipients: [%s]}
  capture: true
  keep: %s
  jobs:
    snapshot: {schedule: "@yearly"}
    prune: {schedule: "@every 2s"}
`

// capturer is a daemon that captures into the store disk.
type capturer struct {
	*e2etest.Process
	file, socket string
}

// metric returns the value of a metric of the store, or -1.
func (c *capturer) metric(name string) float64 {
	_, rest, _ := strings.Cut(e2etest.GetFromSocket(c.T, c.socket, "/metrics"), "\netcdha_"+name+`{cluster="production",store="disk"} `)
	line, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(line, 64)
	if err != nil {
		return -1
	}
	return value
}

// catchUp waits until the daemon says that the store has everything that was written so far.
func (c *capturer) catchUp() {
	c.T.Helper()
	now := float64(time.Now().UnixMilli()+1) / 1000
	after(c.T, c.Name+" has captured the last write", func(context.Context) error {
		complete := c.metric("capture_complete_timestamp_seconds")
		return wait.That(complete > now, "the capture is complete until %.3f, want after %.3f", complete, now)
	})
}

// The daemon that captures is killed, and the other one goes on without a hole. Prune keeps the moments that the file asks for.
// After the loss of the cluster, the store has the last write.
func TestDaemonsCapture_long(t *testing.T) {
	t.Parallel()
	c, dir := e2etest.StartCluster(t, "37", 1), t.TempDir()
	store, identity := filepath.Join(dir, "backups"), filepath.Join(dir, "identity")
	if err := os.Mkdir(store, 0o700); err != nil {
		t.Fatal(err)
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	e2etest.WriteFile(t, identity, key.String())
	configure := func(d *capturer, keep string) {
		e2etest.WriteFile(t, d.file, fmt.Sprintf(capturingYAML, d.socket, store, c.EndpointList(), c.TLSKeys(), key.Recipient(), keep))
	}
	start := func(name string) *capturer {
		d := &capturer{file: filepath.Join(dir, name+".yaml"), socket: filepath.Join(e2etest.ShortDir(t), "s")}
		configure(d, "{moments: 1h}")
		d.Process = e2etest.StartEtcdha(t, e2etest.With([]string{"daemon", "--config=" + d.file, "--instance=" + name}, e2etest.BriefLease...)...)
		d.Name = name
		wait.Until(t, name+" answers", d.Saying("the daemon has started"))
		return d
	}
	put := func(value string) (revision string) {
		r, err := c.Client.Put(t.Context(), "/story", value)
		if err != nil {
			t.Fatal(err)
		}
		return strconv.FormatInt(r.Header.Revision, 10)
	}
	etcdha := func(args ...string) {
		e2etest.MustEtcdha(t, e2etest.With(args, "--store="+store, "--cluster=production", "--identity="+identity)...)
	}

	first := start("cp-1")
	first.catchUp()
	second := start("cp-2")
	put("before the kill")
	wait.Until(t, "the standby has read the store", func(context.Context) error {
		behind, holes := second.metric("capture_behind"), second.metric("capture_holes")
		return wait.That(behind == 0 && holes == 0, "behind %v, %v holes", behind, holes)
	})
	first.Kill()
	between := put("while nobody captures")
	put("before the takeover")
	second.catchUp()
	expect.Equal(t, "capture_holes", second.metric("capture_holes"), 0)
	expect.Equal(t, "capture_behind", second.metric("capture_behind"), 0)
	if loss := second.metric("capture_loss_seconds"); loss < 0 {
		t.Errorf("capture_loss_seconds: got %v, want 0 or more", loss)
	}
	page := e2etest.GetFromSocket(t, second.socket, "/")
	if !strings.Contains(page, "up to date") || !strings.Contains(page, `data-label="Holes">none`) {
		t.Errorf("the page:\n%s", page)
	}

	for range 2 {
		e2etest.MustEtcdha(t, "daemon", "--once=snapshot", "--config="+second.file)
		put("after a backup")
		second.catchUp()
	}
	prunes := func() int { return strings.Count(second.Log(), `msg="a job was done" cluster=production job=prune`) }
	before := prunes()
	wait.Until(t, "prune has seen these backups", func(context.Context) error {
		since := prunes() - before
		return wait.That(since >= 2, "%d prunes since", since)
	})
	db := filepath.Join(dir, "between.db")
	etcdha("snapshot", "get", "--rev="+between, db)
	data, err := os.ReadFile(db)
	expect.NoError(t, err)
	if !strings.Contains(string(data), "while nobody captures") {
		t.Errorf("revision %s lacks its own write", between)
	}
	if strings.Contains(string(data), "before the takeover") {
		t.Errorf("revision %s has a later write", between)
	}
	expect.Omits(t, second.Log(), "old changes were removed")

	configure(second, "{last: 1, moments: 0}")
	if err := second.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	after(t, "prune removes the old changes", second.Saying("job=prune", "changes of revisions", "removed"))

	put("the last write")
	second.catchUp()
	second.Kill()
	loseDisk(t, c, func(dir string) {
		etcdha("restore", "now", "--kubernetes", "--apiserver-stopped", "--data-dir="+dir, "--name="+c.Members[0].Name,
			"--initial-cluster="+c.InitialCluster(), "--initial-advertise-peer-urls="+c.Members[0].PeerURL)
	})
	got, err := c.Client.Get(t.Context(), "/story")
	expect.NoError(t, err)
	if len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "the last write" {
		t.Errorf("got %v after the restore, want the last write", got.Kvs)
	}
}
