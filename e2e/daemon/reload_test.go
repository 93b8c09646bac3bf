package daemon

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const reloadYAML = `{stores: {s: {url: %q}}, clusters: [{name: prod, endpoints: [%s], tls: %s, stores: [s], capture: true,
  encryption: {recipients: [%s]}, jobs: {snapshot: {schedule: "@yearly"}}}]}`

// reloadable is a daemon that captures the changes of a cluster.
type reloadable struct {
	*e2etest.Process
	cluster          *e2etest.Cluster
	file, store, key string
}

func startReloadable(t *testing.T) *reloadable {
	d := &reloadable{
		cluster: e2etest.StartCluster(t, "37", 1), file: filepath.Join(t.TempDir(), "etcdha.yaml"), store: t.TempDir(),
		key: e2etest.NewKeyring(t).Recipient,
	}
	e2etest.WriteFile(t, d.file, d.config())

	d.Process = e2etest.StartEtcdha(t, e2etest.With([]string{"daemon", "--instance=cp-1", "--config", d.file}, e2etest.BriefLease...)...)
	wait.Until(t, "the daemon captures", d.Saying("msg=capturing"))
	return d
}

func (d *reloadable) config(moreEndpoints ...string) string {
	endpoints := append([]string{d.cluster.Members[0].ClientURL}, moreEndpoints...)
	return fmt.Sprintf(reloadYAML, d.store, `"`+strings.Join(endpoints, `", "`)+`"`, d.cluster.TLSKeys(), d.key)
}

func (d *reloadable) reload(config string) {
	e2etest.WriteFile(d.T, d.file, config)
	expect.NoError(d.T, d.Cmd.Process.Signal(syscall.SIGHUP))
}

// entry returns the value of an election key, and the revision at which the key was created.
func (d *reloadable) entry(key string) (value string, created int64) {
	d.T.Helper()
	found, err := d.cluster.Client.Get(d.T.Context(), "etcdha/daemon/prod/"+key)
	if err != nil || len(found.Kvs) != 1 {
		d.T.Fatalf("%s is not in etcd: %v\n%s", key, err, d.LastLines())
	}
	return string(found.Kvs[0].Value), found.Kvs[0].CreateRevision
}

func TestReloadKeepsTheLock(t *testing.T) {
	t.Parallel()
	d := startReloadable(t)
	_, taken := d.entry("active")
	registered, _ := d.entry("instances/cp-1")

	d.key = e2etest.NewKeyring(t).Recipient
	d.reload(d.config("https://127.0.0.1:9"))

	wait.Until(t, "the daemon captures again", func(context.Context) error {
		return wait.That(strings.Count(d.Log(), "msg=capturing") > 1, "%s", d.LastLines())
	})
	wait.Until(t, "the daemon has published its new key", func(context.Context) error {
		now, _ := d.entry("instances/cp-1")
		return wait.That(now != registered, "its entry is %s", now)
	})
	if _, now := d.entry("active"); now != taken {
		t.Errorf("the lock was taken at revision %d, and again at %d", taken, now)
	}
}

// The file of status is valid, as on another host.
func TestStatusShowsARejectedConfiguration(t *testing.T) {
	t.Parallel()
	d := startReloadable(t)
	valid := filepath.Join(t.TempDir(), "etcdha.yaml")
	e2etest.WriteFile(t, valid, d.config())

	status := func() string {
		stdout, _, _ := e2etest.Etcdha(t, "status", "--config", valid)
		return stdout
	}

	d.reload(strings.Replace(d.config(), "capture:", "captrue:", 1))
	wait.Until(t, "status names the daemon and the error", func(context.Context) error {
		out := status()
		return wait.That(strings.Contains(out, "cp-1 has rejected") && strings.Contains(out, "captrue"), "%s", out)
	})

	d.reload(d.config())
	wait.Until(t, "the warning ends", func(context.Context) error {
		out := status()
		return wait.That(strings.Contains(out, "daemons  cp-1") && !strings.Contains(out, "rejected"), "%s", out)
	})
}
