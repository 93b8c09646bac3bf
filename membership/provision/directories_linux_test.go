package provision_test

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
)

// writeUnitOfUser writes a unit with four directories. Its etcd only waits.
func (m *machine) writeUnitOfUser(more string) {
	m.program("chown", "")
	m.program("etcd", "exec tail -f /dev/null")
	write(m.t, host.UnitFile, `[Service]
User=etcd
WorkingDirectory=/srv/etcd/
StandardOutput=append:/var/log/etcd/etcd.log
ExecStart=`+programsDir+`/etcd --name=m1 --data-dir=/srv/etcd/data --wal-dir=/fast/etcd/wal/
`+more)
}

// startNew starts etcd as etcdha member join does on an empty disk.
func (m *machine) startNew() error {
	setup := etcdflags.OfHost("/")
	s := host.Service{Control: *m.Control, Setup: setup, IsUnit: true, DataDir: setup.DataDir()}
	return s.StartNew(m.t.Context(), "m1="+peerURL+",m2="+otherPeerURL)
}

// expectChowned checks which directories were given to the user etcd since its last call.
func (m *machine) expectChowned(want ...string) {
	m.t.Helper()
	var got []string
	for _, line := range m.commands() {
		if dir, isChown := strings.CutPrefix(line, "chown etcd "); isChown {
			got = append(got, dir)
		}
	}

	slices.Sort(got)
	expect.Equal(m.t, "directories of the user", got, want)
}

func TestNewMemberGetsItsLostDirectories(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.writeUnitOfUser("")
		syscall.Umask(0o077)

		expect.NoError(t, m.startNew())
		m.expectChowned("/fast/etcd", "/srv/etcd", "/srv/etcd/data", "/var/log/etcd")
		expectMode(t, "/srv/etcd/data", 0o700)
		expectMode(t, "/fast/etcd", 0o700)
		expectMode(t, "/fast", 0o755)
	})
}

func TestNewMemberTakesOverOnlyItsOwnDisks(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.writeUnitOfUser("")
		for _, dir := range []string{"/srv/etcd/data", "/fast/etcd/lost+found", "/fast/etcd/wal.old", "/var/log/etcd"} {
			expect.NoError(t, os.MkdirAll(dir, 0o755))
		}

		expect.NoError(t, m.startNew())
		m.expectChowned("/fast/etcd", "/srv/etcd/data")

		write(t, "/fast/etcd/wallet", "")
		expect.NoError(t, m.startNew())
		m.expectChowned("/srv/etcd/data")
	})
}

func TestNoDirectoryIsLeftOnAMissingDiskOrWithRoot(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.writeUnitOfUser("")
		write(t, "/etc/fstab", "/dev/sdb /fast ext4 defaults 0 2\n")
		expect.Contains(t, m.startNew(), "/fast is listed in /etc/fstab, but is not mounted")
		expectGone(t, "/fast")

		write(t, "/etc/fstab", "")
		m.program("chown", "echo invalid user; exit 1")
		expect.Contains(t, m.startNew(), "invalid user")
		expectGone(t, "/fast/etcd")
	})
}

func TestDirectoriesOfADynamicUserAreLeftToSystemd(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.writeUnitOfUser("DynamicUser=yes\n")

		expect.NoError(t, m.startNew())
		expectGone(t, "/srv", "/fast")
	})
}

func TestPlainStartMakesDirectoriesOnlyBesideData(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m.writeUnitOfUser("")
		expect.NoError(t, m.Control.Start(t.Context(), host.Etcd()))
		expectGone(t, "/srv", "/fast")

		m.systemctl("stop etcd")
		write(t, "/srv/etcd/data/member/snap/db", "restored")
		expect.NoError(t, m.Control.Start(t.Context(), host.Etcd()))
		expectGone(t, "/fast")

		m.systemctl("stop etcd")
		write(t, "/fast/etcd/wal/0.wal", "restored")
		expect.NoError(t, m.Control.Start(t.Context(), host.Etcd()))
		m.expectChowned("/var/log/etcd")
	})
}
