//go:build linux

package install

import (
	"context"
	"regexp"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/pasted"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// verified matches what a save and a verification print of a good backup that has keys.
const verified = `ok +records +[1-9]\d* record`

// Each form that has the service takes a verified backup on a node of kubeadm, is upgraded while it runs, and is removed.
func TestService(t *testing.T) {
	t.Parallel()
	deb, rpm, archive := lines(t, "deb", 3), lines(t, "rpm", 3), lines(t, "Archive", 4)
	unpack := pasted.Script(archive[:2]...)
	const withoutDatabase = `rpm() { command rpm --nodeps "$@"; }` + "\n" // on Debian, rpm knows of no installed package

	for _, f := range []form{
		{
			name: "deb", install: deb[0], upgrade: deb[1], remove: deb[2],
			manual: "/usr/share/doc/etcdha", licence: "/usr/share/doc/etcdha/copyright", zsh: "/usr/share/zsh/vendor-completions",
		},
		{
			name: "rpm", install: withoutDatabase + rpm[0], upgrade: withoutDatabase + rpm[1], remove: rpm[2],
			manual: "/usr/share/doc/etcdha", licence: "/usr/share/licenses/etcdha/LICENSE", zsh: "/usr/share/zsh/site-functions",
			kept: "/etc/etcdha/config.yaml.rpmnew\n/etc/etcdha/config.yaml.rpmsave\n",
		},
		{
			name: "archive", install: unpack, upgrade: unpack, remove: pasted.Script(archive[2:]...),
			manual: "/root/work/etcdha-" + newer, licence: "etcdha-$VERSION/LICENSE", zsh: "/usr/local/share/zsh/site-functions",
		},
	} {
		t.Run(f.name, f.test)
	}
}

// A form is a way to install the service.
type form struct {
	name                     string
	install, upgrade, remove string // lines to run
	manual, licence, zsh     string // where it has those files
	kept                     string // the files that a removal leaves
}

func (f form) test(t *testing.T) {
	t.Parallel()
	h := boot(t)
	h.kubeadm()
	h.copyBuilt(f.name)
	h.must(f.install)
	h.must("systemctl show etcdha", "^ActiveState=inactive$")
	h.must("stat -c '%U:%G %a' /etc/etcdha /etc/etcdha/config.yaml", `\Aroot:etcdha 750\nroot:etcdha 640\n`)
	verify := h.startService()
	h.runs(older)

	h.must("echo '# mine' >>/etc/etcdha/config.yaml")
	h.download(f.name, newer)
	h.must(f.upgrade)
	h.runs(newer)
	h.must("cat /etc/etcdha/config.yaml", "^# mine$")
	manual.Shows(t, "docs/install.md", "runuser", h.must(verify, verified))
	h.must("cat "+f.licence, "Apache License")
	h.checkManual(f.manual)
	h.checkShells(f.zsh)

	h.must(f.remove)
	h.must("systemctl show etcdha", "^LoadState=not-found$", "^ActiveState=inactive$")
	if left := h.must(`find /etc /usr/{,local/}{bin,share} /usr/lib/systemd -path '*etcdha*' ! -type d | sort`); left != f.kept {
		t.Errorf("the removal left:\n%s", left)
	}
	h.must("find /var/lib/etcdha/backups -user etcdha", `/db\.zst$`)
}

// startService runs the lines in the header of the configuration, and verifies the first backup. It returns the line for that.
func (h *host) startService() (verify string) {
	h.t.Helper()
	typed := lines(h.t, "Start the service", 2)
	header := h.must(`sed -n '/^$/q; s/^#   //p' /etc/etcdha/config.yaml`)
	if header != typed[0] {
		h.t.Errorf("the configuration says\n%sand install.md\n%s", header, typed[0])
	}
	h.must(pasted.Script(header), `^/etc/etcdha/config.yaml: 1 cluster, 1 store$`, `next +snapshot`)
	h.awaitBackup()
	h.must(typed[1], verified)
	return typed[1]
}

func (h *host) awaitBackup() {
	h.t.Helper()
	done := regexp.MustCompile(`a job was done.* job=snapshot`)
	wait.Until(h.t, "the first backup", func(context.Context) error {
		out := h.must("systemctl show etcdha -p NRestarts; journalctl -u etcdha", "^NRestarts=0$")
		return wait.That(done.MatchString(out), "%s", out)
	})
}

// runs checks that the service is enabled, has never failed, and is ready with that version, in its sandbox.
func (h *host) runs(version string) {
	h.t.Helper()
	h.until("curl -fsS --insecure https://127.0.0.1:2391/readyz")
	h.must("systemctl show etcdha", "^SubState=running$", "^NRestarts=0$", "^UnitFileState=enabled$")
	h.must(`cd /proc/$(systemctl show etcdha -p MainPID --value); ./exe version; stat -c %U .; cat status`,
		"^etcdha v"+regexp.QuoteMeta(version)+"\netcdha$", `^CapBnd:\s0+$`, `^Seccomp:\s2$`)
}

// On a host without the files of kubeadm, the log says what the packaged configuration lacks, and another configuration works.
func TestServiceWithoutKubeadm(t *testing.T) {
	t.Parallel()
	h := boot(t)
	h.etcd("--data-dir=/var/lib/etcd")
	h.must(etcdctl + " put key value")
	h.download("deb", newer)
	h.must(lines(t, "deb", 3)[0] + "systemctl start etcdha")
	h.until("journalctl -u etcdha | grep 'ca.crt has no certificate'")

	h.must(`systemctl stop etcdha; sed -i 's/tls:/tls: {insecureTransport: true}/; ` +
		`/CREDENTIALS_DIRECTORY}/d; s|https://|http://|' /etc/etcdha/config.yaml`)
	h.startService()

	// The sandbox allows the members of a rehearsal, too.
	h.must(`systemctl stop etcdha
mkdir /etc/systemd/system/etcdha.service.d
cat >/etc/systemd/system/etcdha.service.d/once.conf <<END
[Service]
Type=oneshot
Restart=no
ExecStart=
ExecStart=etcdha daemon --config /etc/etcdha/config.yaml --once rehearse
END
systemctl daemon-reload
systemctl start etcdha`)
	h.until("journalctl -u etcdha | grep 'restored and compared'")
}
