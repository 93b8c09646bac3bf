package provision_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

// newcomerWith returns m2, whose model has the user etcd, and a unit that ends with some lines.
func newcomerWith(lines string, files ...provision.Entry) provision.Newcomer {
	unit := fileOf(host.UnitFile, "[Service]\nUser=etcd\nExecStart=/opt/bin/etcd --name=m1 --data-dir=/data\n"+lines)
	return provision.Newcomer{Name: "m2", PeerURLs: []string{otherPeerURL}, Model: provision.Model{
		Name: "m1", Hostname: "m1", PeerURLs: []string{peerURL}, User: "etcd", Group: "etcd",
		Setup: provision.Setup{Name: "etcd", Path: host.UnitFile, Files: append(files, unit)},
	}}
}

func fileOf(name, text string) provision.Entry {
	return provision.Entry{Path: name, Content: []byte(text), Mode: 0o644}
}

// copyModel plans a setup, and installs it without a binary.
func (m *machine) copyModel(n provision.Newcomer) provision.SetupPlan {
	m.t.Helper()
	m.program("getent", "")
	m.program("chown", "")

	plan := do(m, provision.PlanSetup, n)
	plan.Binary = ""
	do(m, provision.Install, n.Model.MemberWith(plan.Setup, nil, nil))
	return plan
}

func makeDir(t *testing.T, name string, mode fs.FileMode) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(name, mode))
	expect.NoError(t, os.Chmod(name, mode))
}

func TestOnlyDirectoriesOfEtcdAreChanged(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		n := newcomerWith("")
		for _, dir := range []string{"/data", "/etc/etcd", "/home/etcdadmin", "/srv", "/srv/etcd", "/var/log/etcd"} {
			makeDir(t, dir, 0o755)
			n.Model.Setup.Directories = append(n.Model.Setup.Directories, provision.Entry{Path: dir, Mode: fs.ModeDir | 0o770, IsOfUser: true})
		}
		write(t, "/data/postgres", "")
		expect.NoError(t, os.Remove("/var/log/etcd"))
		expect.NoError(t, os.Symlink("/var/log", "/var/log/etcd"))

		plan := m.copyModel(n)
		m.expectChowned("/etc/etcd", "/srv/etcd")
		expect.Equal(t, "changed", plan.Changed, []string{"/etc/etcd", "/srv/etcd"})
		expect.Contains(t, plan.Warnings[0], "/data on m2 is not etcd's")
		expectMode(t, "/etc/etcd", 0o750)
		expectMode(t, "/data", 0o755)

		expect.NoError(t, os.Rename("/data/postgres", "/data/lost+found"))
		m.copyModel(n)
		m.expectChowned("/data", "/etc/etcd", "/srv/etcd")
	})
}

func TestCopiesAreAsPrivateAsTheirOriginals(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		for _, dir := range []string{"/etc/missing", "/etc/open", "/etc/vault"} {
			makeDir(t, dir, 0o700)
			write(t, dir+"/env", "PASSWORD=secret\n")
			expect.NoError(t, os.Chmod(dir+"/env", 0o644))
		}
		expect.NoError(t, os.Symlink("/etc/vault/env", "/etc/linked"))
		write(t, host.UnitFile, read(t, host.UnitFile)+
			"EnvironmentFile=/etc/missing/env\nEnvironmentFile=/etc/open/env\nEnvironmentFile=/etc/linked\n")
		model := do(m, provision.Describe, m1.owner)
		model.PeerURLs = []string{peerURL}

		// From here on, the machine is the host of m2.
		for _, name := range []string{host.UnitFile, "/etc/missing", "/etc/open/env", "/etc/linked"} {
			expect.NoError(t, os.RemoveAll(name))
		}
		makeDir(t, "/etc/open", 0o755)
		plan := m.copyModel(provision.Newcomer{Name: "m2", PeerURLs: []string{otherPeerURL}, Model: model})

		expect.Contains(t, plan.Created, "/etc/missing", "/var/lib/m2")
		expectMode(t, "/etc/missing", 0o700)
		expectMode(t, "/etc/missing/env", 0o644)
		expectMode(t, "/etc/open", 0o755)
		expectMode(t, "/etc/open/env", 0o600)
		expectMode(t, "/etc/linked", 0o600)
		expectMode(t, "/etc/etcd/m2/ca.crt", 0o600)
	})
}

func TestReplacedFileKeepsItsNarrowModeAndAnEarlierOriginal(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const config = "/etc/etcd.yaml"
		write(t, config, "name: second\n")
		write(t, config+".before-etcdha", "name: first\n")

		plan := m.copyModel(newcomerWith("ExecStart=\nExecStart=/opt/bin/etcd --config-file="+config+"\n",
			fileOf(config, "name: m1\ndata-dir: /data\n")))

		expect.Equal(t, "replaced", plan.Replaced, []string{config})
		expectMode(t, config, 0o600)
		m.expectChowned(config)
		expect.Equal(t, "original", read(t, config+".before-etcdha"), "name: second\n")
		expect.Equal(t, "earlier original", readSetAside(t, config+".before-etcdha"), "name: first\n")
	})
}

func TestReplacedBinaryIsSetAsideAndComesBack(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		write(t, provision.Program, "old")
		write(t, provision.PendingProgram, "new")
		member := provision.Member{Setup: provision.Setup{Binary: provision.Program}, ProgramSum: fmt.Sprintf("%x", sha256.Sum256([]byte("new")))}
		expect.Equal(t, "occupied", do(m, provision.Check, member).Occupied, []string{provision.Program})

		do(m, provision.Install, member)
		expect.Equal(t, "binary", read(t, provision.Program), "new")
		expect.Equal(t, "original", read(t, provision.Program+".before-etcdha"), "old")

		do(m, provision.Retire, true)
		expect.Equal(t, "binary afterwards", read(t, provision.Program), "old")
	})
}

func TestSharedDropInsApplyOnlyToTheNewEtcd(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		const dir, text = "/etc/systemd/system/", "[Service]\nNice=5\n"
		n := newcomerWith("", fileOf(dir+"service.d/all.conf", text), fileOf(dir+"service.d/own.conf", text),
			fileOf(dir+"etcd-.service.d/prefix.conf", text), provision.Entry{Path: dir + "etcd-.service.d", Mode: fs.ModeDir | 0o755})
		setup := &n.Model.Setup
		setup.Name, setup.Path = "etcd-main", dir+"etcd-main.service"
		setup.Files[len(setup.Files)-1].Path = setup.Path

		write(t, dir+"service.d/own.conf", "[Service]\nEnvironment=ETCD_QUOTA_BACKEND_BYTES=5\n")
		refusal(m, provision.PlanSetup, n, "applies to other services too")

		write(t, dir+"service.d/own.conf", "[Service]\n")
		m.copyModel(n)
		expect.Equal(t, "drop-ins", read(t, setup.Path+".d/all.conf")+read(t, setup.Path+".d/prefix.conf"), text+text)
		expectGone(t, dir+"service.d/all.conf", dir+"etcd-.service.d", setup.Path+".d/own.conf")
	})
}

func TestUnmetDependencyIsFoundBeforeThePlan(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		write(t, "/etc/systemd/system/disk.service", idleUnit)
		for line, message := range map[string]string{
			"Requires=disk.service vpn.service": "Requires=vpn.service, which is missing",
			`BindsTo=etcd\x2ddata.mount`:        `BindsTo=etcd\x2ddata.mount, which is missing`,
			"Requisite=disk.service":            "Requisite=disk.service, which is not active",
		} {
			refusal(m, provision.PlanSetup, newcomerWith("[Unit]\n"+line), message)
		}

		do(m, provision.PlanSetup, newcomerWith("[Unit]\nRequires=disk.service -.mount\nWants=vpn.service\nAfter=vpn.service\n"))
	})
}

func TestNewMemberStartsAtBootOrThePlanSaysWhyNot(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		whyNot := func(n provision.Newcomer) string {
			why, _, _ := strings.Cut(do(m, provision.PlanSetup, n).NotAtBoot, ";")
			return why
		}
		for lines, want := range map[string]string{
			"":                                      "",
			"[Install]\nWantedBy=multi-user.target": "",
			"[Install]\nWantedBy=site.target":       "its unit lacks WantedBy=multi-user.target",
			"[Install]\nAlias=etcd3.service":        "its unit lacks WantedBy=multi-user.target",
		} {
			expect.Equal(t, lines, whyNot(newcomerWith(lines)), want)
		}
		expect.Equal(t, "in /run", whyNot(newcomerWith("EnvironmentFile=/run/env", fileOf("/run/env", "A=b"))), "a reboot deletes /run/env")

		pod := newcomerWith("")
		pod.Model.Setup.Path = "/etc/kubernetes/manifests/etcd.yaml"
		pod.Model.Setup.Files[0] = fileOf(pod.Model.Setup.Path, manifestOf("etcd", flagsOf("m1", ownAddress)...))
		expect.Equal(t, "static pod", whyNot(pod), "kubelet is not enabled")

		m.writeUnitOfUser("# static\n")
		expect.NoError(t, m.startNew())
		expect.Equal(t, "is enabled", host.IsEnabled(t.Context(), "etcd"), true)
	})
}

func TestAClosedDirectoryOfEtcdGoesToItsUser(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		n := newcomerWith("")
		n.Model.Setup.Directories = []provision.Entry{{Path: "/etc/etcd", Mode: fs.ModeDir | 0o755, IsParent: true}}
		makeDir(t, "/etc/etcd", 0o750)

		m.copyModel(n)
		m.expectChowned("/etc/etcd")
		expectMode(t, "/etc/etcd", 0o750)
	})
}

func TestHelpersOfAUnitGetTheNewPaths(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.copyModel(newcomerWith("ExecStartPre=+chown -R etcd /var/lib/m1.etcd\n"))
		expect.Contains(t, read(t, host.UnitFile), "chown -R etcd /var/lib/m2.etcd")
	})
}
