package provision_test

import (
	"io/fs"
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

func TestRetiredUnitIsRenamedWithItsDropIns(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		unit := unitOf(flagsOf("m1", ownAddress))
		write(t, host.UnitFile, unit)
		write(t, host.UnitFile+".d/site.conf", "[Service]\nUser=etcd\n")

		do(m, provision.Retire, false)
		expect.Equal(t, "commands", m.commands(), []string{"systemctl daemon-reload"})
		do(m, provision.Retire, false) // the command is repeated
		expectGone(t, host.UnitFile, host.UnitFile+".d")
		expect.Equal(t, "unit", readSetAside(t, host.UnitFile), unit)
		expect.Contains(t, readSetAside(t, host.UnitFile+".d", "site.conf"), "User=etcd")
	})
}

func TestANewMemberIsTakenBackToTheFilesOfItsHost(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const settings, own = "/etc/etcd/etcd.conf", host.UnitFile + ".d/site.conf"
		write(t, settings, "of the package")
		write(t, own, "[Service]\nNice=5\n")
		expect.NoError(t, os.Chmod("/etc/etcd", 0o755))
		member := provision.Member{Setup: provision.Setup{
			Directories: []provision.Entry{{Path: "/etc/etcd", Mode: fs.ModeDir | 0o750, IsParent: true}},
			Files: []provision.Entry{
				{Path: settings, Content: []byte("ETCD_NAME=m2"), Mode: 0o644}, {Path: host.UnitFile, Content: []byte(idleUnit), Mode: 0o644},
			},
		}}
		do(m, provision.Install, member)
		do(m, provision.Install, member) // the command is repeated
		expectMode(t, "/etc/etcd", 0o750)

		do(m, provision.Retire, true)
		do(m, provision.Retire, true)
		expectGone(t, host.UnitFile)
		expect.Equal(t, "files", read(t, settings)+read(t, own), "of the package[Service]\nNice=5\n")
		expect.Equal(t, "set aside", readSetAside(t, settings), "ETCD_NAME=m2")
	})
}

func TestRetiredManifestIsRenamed(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const stopped = "/etc/kubernetes/etcd.yaml"
		manifest := manifestOf("etcd", flagsOf("m1", ownAddress)...)
		write(t, stopped, manifest)

		do(m, provision.Retire, false)
		expect.Equal(t, "manifest", readSetAside(t, stopped), manifest)
		expect.Equal(t, "etcd of the host", do(m, provision.Look, otherPeerURL).Etcd.File, "")
	})
}

func TestRetiredUnitOfAPackageCannotBootstrap(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const packaged, settings = "/usr/local/lib/systemd/system/etcd.service", "/etc/default/etcd"
		const unit = "[Service]\nEnvironmentFile=" + settings + "\nExecStart=/usr/bin/etcd\n"
		write(t, packaged, unit)
		write(t, settings, "ETCD_NAME=m1\nETCD_DATA_DIR=/var/lib/m1\nETCD_INITIAL_ADVERTISE_PEER_URLS="+peerURL+
			"\nETCD_INITIAL_CLUSTER=m1="+peerURL+",m2="+otherPeerURL+"\nETCD_INITIAL_CLUSTER_STATE=new\n")

		do(m, provision.Retire, false)
		expect.Contains(t, m.commands(), "systemctl daemon-reload")
		expect.Equal(t, "unit", read(t, packaged), unit)
		flags := etcdflags.Map(do(m, provision.Look, otherPeerURL).Etcd.Flags)
		expect.Equal(t, "state", flags["initial-cluster-state"], "existing")
		expect.Equal(t, "cluster", flags["initial-cluster"], "m1="+peerURL)
	})
}

func TestServiceOfALeavingHostIsStoppedOnce(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.Service.Clusters = 1
		m.startUnit("etcdha", idleUnit)
		expect.Equal(t, "has the service", do(m, provision.Look, otherPeerURL).HasService, true)
		m.commands()

		do(m, provision.StopService, none)
		do(m, provision.StopService, none)
		expect.Equal(t, "commands", m.commands(), []string{"systemctl disable --now etcdha"})
		expect.Equal(t, "has the service afterwards", do(m, provision.Look, otherPeerURL).HasService, false)
	})
}

func TestSecretsAreDeletedOnlyIfAnotherHostHasThem(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const password, key = "/etc/etcdha/s3-password", "/etc/etcdha/keys/backup.key"
		write(t, serviceConfig, "clusters: []")
		write(t, password, "shared")
		write(t, key, "the only key")
		other := *m
		other.Service.Config = "/etc/other/etcdha.yaml"
		write(t, "/etc/other/password", "shared")
		write(t, "/etc/other/keys/backup.key", "another key")

		kept := do(m, provision.DeleteSecrets, do(&other, provision.Look, otherPeerURL).Secrets)
		expect.Equal(t, "kept", kept, []string{key})
		expect.Equal(t, "key", read(t, key), "the only key")
		expect.Equal(t, "configuration", read(t, serviceConfig), "clusters: []")
		expectGone(t, password)

		expect.NoError(t, os.Link(key, "/etc/other/keys/copy.key"))
		expect.Equal(t, "kept after a copy", do(m, provision.DeleteSecrets, do(&other, provision.Look, otherPeerURL).Secrets), nil)
		expectGone(t, "/etc/etcdha")
	})
}

func TestServiceGetsTheNewEndpoints(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		var got provision.Endpoints
		m.Service.SetEndpoints = func(removed, current []string) (bool, error) {
			got = provision.Endpoints{Removed: removed, Current: current}
			return true, nil
		}
		want := provision.Endpoints{Removed: []string{clientURL}, Current: []string{"https://" + otherAddress + ":2379"}}
		expect.Equal(t, "has changed", do(m, provision.SetEndpoints, want), true)
		expect.Equal(t, "endpoints", got, want)
	})
}
