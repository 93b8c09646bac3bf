//go:build linux

package install

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

// The unit of second-site.md keeps a standby. It ends when a member is restored there, and does not start again.
func TestStandbyUnit(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(tree + "/docs/second-site.md")
	expect.NoError(t, err)
	block := func(language string) string {
		return string(regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindSubmatch(page)[1])
	}
	key, err := age.GenerateX25519Identity()
	expect.NoError(t, err)
	h := boot(t)
	h.etcd("--data-dir=/var/lib/first-site")
	h.download("deb", newer)
	h.must(lines(t, "deb", 3)[0])
	h.must("systemd-run etcdha snapshot capture --store /var/backups/etcd --encrypt-to " + key.Recipient().String())
	h.until("etcdha snapshot list --history --store /var/backups/etcd | grep 'Restoring to \"now\" would lose'")

	for name, content := range map[string]string{
		"/etc/etcdha/key.txt":                        key.String() + "\n",
		"/etc/etcdha/standby.env":                    strings.Replace(block("env"), "URL", "/var/backups/etcd", 1),
		"/etc/systemd/system/etcdha-standby.service": block("ini"),
	} {
		h.must(fmt.Sprintf("cat >%s <<'END'\n%sEND", name, content))
	}
	h.must("systemctl enable --now etcdha-standby")
	ready := manual.Examples(t, "docs/second-site.md")[0]
	h.until(ready.Command)
	ready.Check(t, h.must(ready.Command))
	h.must("set -a; . /etc/etcdha/standby.env; etcdha restore now --data-dir /var/lib/etcd")
	h.until("journalctl -u etcdha-standby | grep 'A member was restored' && ! systemctl is-active etcdha-standby")
	h.must("systemctl start etcdha-standby; systemctl show etcdha-standby", "^ConditionResult=no$", "^Result=success$", "^NRestarts=0$")
}
