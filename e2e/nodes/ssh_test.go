//go:build linux

package nodes

import (
	"fmt"
	"strings"
	"testing"
)

// bootBare boots a host that has only ssh and systemd.
func (c *cluster) bootBare(name string) *node {
	c.t.Helper()
	n := c.boot(name)
	n.must("systemctl disable --now kubelet containerd; rm -r /etc/kubernetes /usr/bin/etcd /usr/local/bin/etcd")
	return n
}

// startOwnEtcd starts one member as people write it: with a user, metrics, and settings in an environment file.
func (c *cluster) startOwnEtcd(name string, ca *node) *node {
	c.t.Helper()
	ca.kubeadmPhases("", "certs etcd-ca", "certs apiserver-etcd-client")
	n := c.bootEtcdHost(name, ca)
	n.write("/etc/default/etcd", "ETCD_AUTO_COMPACTION_RETENTION=3h\nETCD_NO_SUCH_SETTING=1\nGOMAXPROCS=2\n"+
		"ETCD_LISTEN_METRICS_URLS=http://"+n.address+":2381\n")
	n.write(etcdUnitFile+".d/own.conf", "[Service]\nUser=etcd\nEnvironmentFile=/etc/default/etcd\nNice=-5\nExecStartPre=/bin/true\n")
	n.must("rm " + etcdPKI + "/ca.key; useradd --system etcd; install -d -o etcd -m 700 /var/lib/etcd; chown etcd " + etcdPKI + "/*.key")
	asUnit(n, "new", n)
	n.eventually("etcdha endpoint health")
	return n
}

// hasOwnEtcd checks that a host runs what [cluster.startOwnEtcd] has started, with the guard and without the key of the CA.
func (n *node) hasOwnEtcd() {
	n.t.Helper()
	n.must(fmt.Sprintf(`pid=$(systemctl show etcd --property=MainPID --value); ps -o user=,ni= -p $pid | grep -x 'etcd  *-5'
grep -zx ETCD_AUTO_COMPACTION_RETENTION=3h /proc/$pid/environ; grep -zx GOMAXPROCS=2 /proc/$pid/environ
curl -fsS http://%s:2381/health; test ! -e %s/ca.key; grep -e '--initial-cluster=%s=[^,]*$' %s; systemctl is-enabled etcd`,
		n.address, etcdPKI, n.name, etcdUnitFile))
}

func (n *node) hasRetired() {
	n.t.Helper()
	n.must(`test -z "$(pgrep -x etcd)"; test ! -e ` + etcdUnitFile + "; test ! -e /var/lib/etcd/member; ls -d /var/lib/etcd/member.*")
}

// The beginnings of the two lines for unfinished work.
const (
	toContinue = "to continue, "
	toGiveUp   = "to give it up, "
)

// advised waits until etcdha member status reports unfinished work, and returns one of its lines.
func (n *node) advised(purpose string) string {
	n.t.Helper()
	const line = `{ etcdha member status 2>&1 || true; } | grep -oP '%srun.*?: \K.*'`
	n.eventually(fmt.Sprintf(line, purpose))
	return strings.TrimSpace(n.must(fmt.Sprintf(line, purpose)))
}

// losesLoginAt ends the login of a command when it prints these words: its process group gets SIGHUP, its output is closed, and the
// agent with the only ssh key ends. ssh shares its connections. The command has to succeed.
func (n *node) losesLoginAt(words, line string) {
	n.t.Helper()
	n.must(fmt.Sprintf(`eval "$(ssh-agent -s)"; ssh-add; cp -a .ssh .ssh.whole; rm .ssh/id_*
printf 'Host *\nControlMaster auto\nControlPath /run/ssh-%%%%C\nControlPersist 1\n' >>.ssh/config
exec 3< <(exec setsid env --default-signal %s 2>&1)
while read -r -u 3 said && [[ $said != *'%s'* ]]; do echo "$said"; done
ssh-agent -k; rm -f /run/ssh-*; kill -HUP -- -$!; exec 3<&-; wait $!
rm -r .ssh; mv .ssh.whole .ssh`, line, words))
}

// An etcd without Kubernetes, whose members run the service, changes its hosts. Each fault of a host is found before anything changes.
func TestMembersOverSSH(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	outside := c.boot("cp1")
	w1, w2, w3 := c.startOwnEtcd("w1", outside), c.bootBare("w2"), c.bootBare("w3")
	w1.must("etcdctl --endpoints=" + stackedServer + asMember + " put kept value")
	w1.must(fmt.Sprintf("AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s etcdha init --store '%s'; systemctl enable --now etcdha",
		siteWriter, siteWriterSecret, startSiteStore(outside)))
	w3.must("rm /usr/bin/etcdha /usr/local/bin/etcdha")

	const add = "etcdha member add w2 root@w3 --ssh"
	w1.prints(add, 1, "w2 needs "+etcdPKI+"/server.crt", "w3 needs "+etcdPKI+"/peer.crt")
	w1.must("scp cp1:" + etcdPKI + "/ca.key " + etcdPKI)
	w2.must("systemd-run --unit=other systemd-socket-activate --listen=2380 true")
	w3.must("install -D /etc/hostname /var/lib/etcd/member/snap/db")
	w1.prints(add, 11, "w2: another program listens", "w3: /var/lib/etcd has the data of another etcd")
	w2.must("systemctl stop other; mount --mkdir -t tmpfs -o size=100m tmpfs /var/lib/etcd")
	w3.must("rm -r /var/lib/etcd")
	w1.prints(add, 1, "w2: no room")
	w2.must("umount /var/lib/etcd")
	w1.prints(add+" --dry-run", 0, "signed on w1", "/etc/default/etcd", "set up the etcdha service")
	w2.must("test ! -e /etc/kubernetes; test ! -e /usr/local/bin/etcd")
	w1.lists(memberNames, "w1")

	w1.killAt("-> wait until w2", add)
	giveUp := w1.advised(toGiveUp)
	for _, line := range []string{"etcdha status", "etcdha recover --dry-run", "etcdha member restart --dry-run", add + " --dry-run"} {
		w1.must("{ " + line + " 2>&1 || true; } | grep -F '" + giveUp + "'")
	}
	w1.prints(giveUp, 0, "take back what was prepared for w3", "1 voter, 1 healthy")
	atOnce("test ! -e "+etcdUnitFile, w2, w3)

	w1.killAt("-> wait until w3", add)
	w1.losesLoginAt("backup 2", w1.advised(toContinue))
	w1.prints("etcdha member status", 0, "3 voters, 3 healthy")
	for _, n := range []*node{w2, w3} {
		n.hasOwnEtcd()
		n.must("systemctl is-active etcdha")
	}
	w1.prints(add, 0, "Nothing to do")
	if status := w1.must("etcdha member status"); strings.Contains(status, "is running") || strings.Contains(status, "not finished") {
		t.Errorf("the settings differ, or work is left:\n%s", status)
	}

	// Without the key of the CA, the certificates on a host are used.
	w1.must("rm " + etcdPKI + "/ca.key")
	w3.must("systemctl stop etcd; rm -r /var/lib/etcd/member")
	for _, n := range []*node{w1, w2, w3} { // as on a cloud image, only a user with sudo has keys
		n.must(`useradd --create-home --password='*' admin; cp -r .ssh ~admin; chown -R admin ~admin; mv .ssh .ssh.off
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin`)
	}
	w1.prints("su - admin -c 'sudo etcdha member replace w3 w3 --ssh'", 0, "3 voters, 3 healthy")
	for _, n := range []*node{w1, w2, w3} {
		n.must("rm -rf .ssh; mv .ssh.off .ssh")
	}
	w3.hasOwnEtcd()

	// The command removes its own host. After the kill, the list of members no longer has that.
	const remove = "etcdha member remove w1 w3 --ssh"
	w1.must("mv " + etcdUnitFile + " /usr/lib/systemd/system; systemctl reenable etcd") // as from a package
	w3.powerOff()
	w1.prints(remove, 11, "--gone w3")
	w1.killAt("-> stop etcd on w1", remove+" --gone w3")
	w2.prints(remove+" --gone w3", 0, "1 voter, 1 healthy", "if the host of w3 returns", "mask its unit")
	w1.hasRetired()
	w1.must("test ! -e /etc/etcdha")
	w2.must("etcdctl --endpoints=" + stackedServer + asMember + " get kept | grep value")
	w2.eventually("etcdha status")
}
