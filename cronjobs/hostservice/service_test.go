package hostservice

import (
	"os"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Root's shell can read the snapshots of another tool where the service cannot.
func TestAStoreThatOnlyTheShellCanReadIsRefused(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "exported")
	s := newInstaller(t, "etc/config.yaml")
	expect.Contains(t, s.checkReadable(config.Store{URL: "/root"}), "systemd sandboxing prevents the service from accessing /root")
	expect.Contains(t, s.checkReadable(config.Store{URL: "/home/ann/etcd"}),
		"systemd sandboxing prevents the service from accessing /home/ann/etcd")
	expect.Contains(t, s.checkReadable(config.Store{Name: "old", URL: "s3://bucket"}), "the store old uses credentials from this shell")
	expect.NoError(t, s.checkReadable(config.Store{URL: "/homes/etcd"}))
	expect.NoError(t, s.checkReadable(config.Store{URL: "s3://bucket", Credentials: map[string]config.Secret{"accessKey": "configured"}}))
}

func TestNoStoreIsMadeWithoutTheUserOfTheService(t *testing.T) {
	t.Chdir(t.TempDir())
	expect.Contains(t, new(Installer).giveToService("etcdha-missing", "store"), "unknown user etcdha-missing")
	if _, err := os.Stat("store"); err == nil {
		t.Error("the directory was made")
	}
}
