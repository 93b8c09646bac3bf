//go:build linux

package nodes

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// recover names what is wrong with a host, and restores nothing unless data are lost.
func TestRecoverFindsTheCause(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	in := s.install(s.ca, "w1", "w2").withKubernetes()
	in.save(store)
	in.work()
	w1, w2 := in.members[0], in.members[1]
	const line = recoverLine + anyLoss

	s.logf("a certificate that is only for servers")
	before := w1.must(etcdPID)
	w1.issue(s.ca, "server", w1.address, x509.ExtKeyUsageServerAuth)
	w1.recovers("", "with 2 voters")
	w1.issue(s.ca, "peer", w1.address, x509.ExtKeyUsageServerAuth)
	w1.prints(line, 1, "running, but etcdha cannot connect", "tls: ")
	w1.issue(s.ca, "peer", w1.address)

	s.logf("a certificate of another host, a wrong flag, and a disk that is not mounted")
	w2.must("etcdha host stop etcd")
	w2.issue(s.ca, "peer", w1.address)
	w1.eventually("! etcdha endpoint health")
	w1.prints(line, 11, "peer.crt was issued for another host")
	w2.issue(s.ca, "peer", w2.address)
	w2.must("sed -i 's/timeout=2000/timeout=2/' " + etcdUnitFile)
	w1.prints(line, 1, "w2: etcd ends after each start; the log ends with")
	w2.must("etcdha host stop etcd; sed -i 's/timeout=2 /timeout=2000 /' " + etcdUnitFile)
	w2.must("mv /var/lib/etcd /var/disk; mkdir /var/lib/etcd; echo /var/disk /var/lib/etcd none bind,noauto >/etc/fstab")
	w1.prints(line, 1, "/var/lib/etcd is listed in /etc/fstab, but is not mounted")
	w2.must("mount /var/lib/etcd")
	w1.recovers("", "the data is intact on 2 of 2 members")
	lost, id := in.lostOn(w2)
	expect.Equal(t, "lost writes", lost, nil)
	expect.Equal(t, "cluster ID", id, in.id)
	expect.Equal(t, "process of etcd on w1", w1.must(etcdPID), before)
	in.logsIn(w1, w2)
}

// logsIn reaches a host that has no etcdha, and an unusual login.
func (in *installation) logsIn(from, to *node) {
	to.must(`useradd --create-home --password='*' --shell=/bin/tcsh admin; install -D -o admin .ssh/authorized_keys ~admin/.ssh/authorized_keys
echo 'echo -n Welcome' >~admin/.cshrc; printf 'Defaults requiretty\nadmin ALL=(ALL) NOPASSWD: ALL\n' >/etc/sudoers.d/admin
sed -i 's/^/command="echo Please login as the user admin; exit 142" /' .ssh/authorized_keys
echo 'Port 2222' >/etc/ssh/sshd_config.d/port.conf; systemctl restart ssh
rm /usr/bin/etcdha /usr/local/bin/etcdha; mount -o remount,bind,noexec /var`)
	from.recovers("", "Connection refused", "with 2 voters")
	from.prints(recoverLine+" --hosts="+to.name+":2222", 1, "Please login as the user admin")
	line := recoverLine + " --hosts=admin@" + to.name + ":2222"
	from.prints(line, 1, "you must have a tty", "without requiretty")
	to.must(`sed -i 1d /etc/sudoers.d/admin; printf '#!/bin/sh\necho Linux s390x\n' | install /dev/stdin /usr/local/bin/uname`)
	from.prints(line, 1, "(Linux s390x)", "install this version there")
	to.must("rm /usr/local/bin/uname")
	if printed := from.prints(line, 0, "with 2 voters"); strings.Contains(printed, "no login") {
		in.t.Error("the login has failed")
	}
	to.eventually("! find /var/lib /usr/local/lib -maxdepth 1 -name 'etcdha-recover.*' | grep .")
}

// A cluster was built again on its old host, and has a learner. It is replaced only on request, from the newest backup that is sound.
func TestRecoverARebuiltCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	old := s.install(s.ca, "w1").withKubernetes()
	w1, w2 := old.members[0], s.clean("w2")
	w2.issue(s.ca, "server", w2.address)
	w2.issue(s.ca, "peer", w2.address)
	w2.write(etcdUnitFile, unitOf(w2, "existing", w1, w2))
	w1.eventually(fmt.Sprintf(
		"etcdctl --cacert=%s/ca.crt --cert=%[1]s/peer.crt --key=%[1]s/peer.key member add w2 --learner --peer-urls=https://%s:2380",
		pkiDir, w2.address))
	w2.must("etcdha host start etcd")
	w1.eventually("etcdha member list | grep ', w2, .*true'")
	w2.eventually("etcdha recover --yes | grep 'w2 *learner'")
	old.save(store)
	w1.recovers("", "with 1 voter.")
	old.work()
	old.save(store)
	w1.must("printf flipped | dd bs=1 seek=100 conv=notrunc of=$(ls " + store + "/*/*/snapshots/*-r10-*/db.zst)")
	loseData(w2)

	rebuilt := s.install(s.ca, "w1").withKubernetes()
	w1.must("echo notes >/var/lib/etcd/.bashrc")
	refusal := w1.prints(recoverLine+anyLoss, 11, "skipping a damaged backup", "w1 has the data of a different cluster, and",
		"5 objects, installed ")
	if _, id := rebuilt.lostOn(w1); id != rebuilt.id {
		t.Fatal("the cluster was replaced without a request")
	}
	replace := find(t, `--replace \w+`, refusal)
	w1.recovers(replace, "UTC (revision 6) may be lost", "ok    w1: take a backup", "w1:/var/lib/etcd/member.", "w2 was a learner")
	if lost, id := old.lostOn(w1); len(lost) != 3 || id == rebuilt.id {
		t.Errorf("cluster %x lacks %v, want the writes after the first backup", id, lost)
	}
	w1.recovers(replace, "Nothing to do")
}
