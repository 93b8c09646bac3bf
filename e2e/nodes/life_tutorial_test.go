//go:build linux

package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

const (
	recoveryKey = "etcdha-recovery-key.txt"
	tutorial    = "docs/tutorial.md"
)

// followTutorial runs the lines of docs/tutorial.md.
func (l *life) followTutorial() {
	at, webhook := l.members[0], startWebhook(l.outside)
	var lines []string
	for _, heading := range []string{"1. Install", "2. Set up", "3. Start the service", "4. Lose something", "5. Get it back"} {
		lines = append(lines, l.manual("tutorial.md", heading, "WEBHOOK", webhook)...)
	}
	if count := strings.Count(strings.Join(lines, ""), "\n"); count > 10 {
		l.t.Errorf("the tutorial has %d lines", count)
	}
	setUp, start, guard, status, lose, search, getBack := lines[1], lines[2], lines[3], lines[4], lines[5], lines[6], lines[7]

	l.outside.buildPackage()
	for _, n := range l.members {
		n.installPackage()
	}
	printed := at.types(setUp)
	find(l.t, "etcdha init --hosts", printed)
	manual.Shows(l.t, tutorial, "etcdha init --store", printed)
	l.outside.must("grep 'this is a test notification from etcdha' events")
	l.takeKeyAway()
	find(l.t, "etcdha member guard", at.types(start))
	find(l.t, "etcdha member guard", at.prints(status, 13))
	for _, n := range l.members {
		n.types(guard)
	}

	guarded := at.eventually(status)
	manual.Shows(l.t, tutorial, "etcdha status", guarded)
	if strings.Contains(guarded, "member guard") {
		l.t.Errorf("status still advises the guard:\n%s", guarded)
	}
	at.types(lose)
	deletion := at.eventually(strings.TrimSpace(search) + " | grep ' deleted'")
	manual.Shows(l.t, tutorial, "etcdha snapshot log", deletion)
	getBack = strings.Replace(getBack, "REVISION", find(l.t, `(\d+) +deleted`, deletion), 1)
	manual.Shows(l.t, tutorial, "etcdha snapshot extract", at.must(getBack))
	at.must("kubectl get configmap greeting -o yaml | grep 'text: hello'")
	l.firstDay = at.must("kubectl get configmap greeting -o jsonpath={.metadata.resourceVersion}")

	at.prints("etcdha recover --dry-run", 0, "If all disks were lost now")
	at.types("etcdha audit")
}

// takeKeyAway moves a new recovery key into the safe.
func (l *life) takeKeyAway() {
	at, file := l.members[0], fmt.Sprint("key", len(l.safe))
	l.outside.write(file, at.read(recoveryKey))
	at.must("rm " + recoveryKey)
	l.safe = append(l.safe, file)
}

func (n *node) installPackage() {
	n.must("rm /usr/local/bin/etcdha; cd /share; " + blocks(n.t, "tutorial.md", "1. Install")[0])
}

// buildPackage makes a deb of the binary of the lab, and the files and scripts of a release. e2e/install tests goreleaser's own.
func (n *node) buildPackage() {
	for from, to := range map[string]string{
		"etcdha.service": "usr/lib/systemd/system/etcdha.service", "config.yaml": "etc/etcdha/config.yaml",
		"preinstall.sh": "DEBIAN/preinst", "postinstall.sh": "DEBIAN/postinst",
	} {
		content, err := os.ReadFile(filepath.Join(tree, "deploy/systemd", from))
		expect.NoError(n.t, err)
		n.write("deb/"+to, string(content))
	}
	n.write("deb/DEBIAN/control", "Package: etcdha\nVersion: 0\nArchitecture: all\nMaintainer: etcdha\nDescription: etcdha\n")
	n.write("deb/DEBIAN/conffiles", "/etc/etcdha/config.yaml\n")
	n.must(`install -D "$(type -P etcdha)" deb/usr/bin/etcdha; chmod -R 755 deb/DEBIAN; dpkg-deb -Znone --build deb /share/etcdha_0.deb`)
}
