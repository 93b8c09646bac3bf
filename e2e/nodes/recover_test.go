//go:build linux

package nodes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const (
	recoverLine = "etcdha recover --yes --store=" + store
	anyLoss     = " --lose-after=2020-01-01T00:00:00Z"
)

// One line brings back a control plane whose external etcd runs in units: from a backup and its log, while a host fails, and while the
// command is killed again and again.
func TestRecoverAnExternalEtcd(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	r := &recovery{cluster: c, cp1: c.bootWithPatches("cp1")}
	r.members = c.newExternalEtcd(r.cp1, asUnit)
	c.kubeadm = withEtcd(r.members...)
	c.init(r.cp1)
	r.cp1.must("etcdha snapshot save --store=" + store)
	r.onAGoodDay()
	r.fromTheLog()
	r.whileKilled()
	r.withoutEvents()
	c.canUpgrade(r.cp1)
}

// A recovery is a control plane with an external etcd.
type recovery struct {
	*cluster
	cp1     *node
	members []*node
}

// onAGoodDay tries the recovery, which the audit asks for.
func (r *recovery) onAGoodDay() {
	const audit = "etcdha audit --only=recovery-tried --all --store=" + store + " | grep 'no recovery or recovery test'"
	r.cp1.must(audit)
	w3 := r.members[2]
	w3.powerOff()
	r.hasLeader()
	r.cp1.prints(recoverLine+" --dry-run", 1, "FAIL  w3 does not answer")
	w3.powerOn()
	r.hasVoters(r.members...)
	r.cp1.prints(recoverLine+" --dry-run", 0, "If all disks were lost now, backup ")
	r.cp1.prints(audit, 1)
	r.cp1.recovers("", "Nothing to do")
}

func (r *recovery) hasLeader() { r.members[0].eventually("etcdctl endpoint health" + asMember) }

// startEmpty starts a stopped etcd without its data, which etcdha refuses to do.
const startEmpty = `if [ -e /etc/kubernetes/etcd.yaml ]; then
  mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests; systemctl restart kubelet
else systemctl enable --now --no-block etcd; fi`

// fromTheLog loses all disks, and one host during the recovery. The objects are only in the log.
func (r *recovery) fromTheLog() {
	const segments = "ls -d " + store + "/*/*/log/*"
	proven := r.cp1.captures("kept")
	r.cp1.must(segments + " >proven")
	last := r.cp1.captures("last")
	loseData(r.members...)

	r.logf("a damaged log is refused, and the moment before the damage is accepted")
	damaged := strings.TrimSpace(r.cp1.must(segments + " | grep -vxFf proven | head -n 1"))
	r.cp1.must(fmt.Sprintf("cp %s whole; tr -c '' '\\0' <whole >%[1]s", damaged))
	r.cp1.prints(recoverLine+anyLoss, 10, "add --rev "+proven+"\n")
	r.cp1.recovers("--dry-run --rev "+proven, "--rev "+proven+" ")
	r.cp1.must("cp whole " + damaged)

	r.logf("the members bootstrap an empty cluster, which the apiserver serves")
	atOnce(startEmpty, r.members...)
	r.cp1.eventually("kubectl --server=https://cp1:6443 --kubeconfig=/etc/kubernetes/super-admin.conf " +
		"--request-timeout=10s get configmap kept 2>&1 | grep NotFound")
	recovering := r.cp1.start(recoverLine + anyLoss)
	var restored int
	r.until("a member has the restored data", func() error {
		restored = slices.IndexFunc(r.members, func(n *node) bool { return n.run("cd /var/lib/etcd && ls -d member.* member/wal").code == 0 })
		return wait.That(restored >= 0, "none has")
	})
	away := r.members[2-restored/2] // the last one to join
	away.powerOff()
	done := recovering.wait()
	expect.NoError(r.t, done.err())
	for _, want := range []string{"No host has the cluster's data", "with its changes up to .*revision " + last + `\b`,
		"When " + away.name + " is back:"} {
		find(r.t, want, done.stdout)
	}
	r.comesBack(away)
}

// whileKilled loses two disks while the third host is off. That host comes back with the old data.
func (r *recovery) whileKilled() {
	w3 := r.members[2]
	w3.powerOff()
	loseData(r.members[:2]...)
	line := recoverLine + find(r.t, ` --gone w3 --lose-after \S+Z`, r.cp1.prints(recoverLine, 11))
	const killed = 128 + 9
	for seconds := 12; ; seconds += seconds / 2 {
		ended := r.cp1.run(fmt.Sprintf("timeout --foreground --signal=KILL %d %s; exit", seconds, line))
		if ended.code != killed {
			expect.NoError(r.t, ended.err())
			break
		}
	}
	r.cp1.serves(r.members[:2]...)
	r.comesBack(w3)
}

// withoutEvents gives the apiserver a second etcd for events that has lost its data. As with Kubespray, that bootstraps no cluster.
func (r *recovery) withoutEvents() {
	members := r.members[:2]
	atOnce("sed 's/:2379/:2383/g; s/:2380/:2382/g; s|lib/etcd|&-events|; s/state=new/state=existing/' "+
		etcdUnitFile+" >/etc/systemd/system/etcd-events.service", members...)
	servers := strings.NewReplacer(":2379", ":2383", ",", ";").Replace(clientURLs(members...))
	r.cp1.must(`etcdha host stop apiserver; sed -i 's|^    - kube-apiserver$|&\n    - ` +
		`--etcd-servers-overrides=/events#` + servers + `|' /etc/kubernetes/kube-apiserver.yaml`)
	r.cp1.recovers("", "ok    w1, w2: start the etcd for events without its data")
	members[0].eventually("etcdctl --endpoints=https://127.0.0.1:2383 get --prefix --keys-only /registry/events/" + asMember + " | grep .")
}

// comesBack boots a host that has missed a recovery, and lets the same line add it.
func (r *recovery) comesBack(n *node) {
	r.t.Helper()
	n.powerOn()
	r.cp1.recovers("--hosts="+n.address, "The cluster serves requests without "+n.name)
	r.hasVoters(r.members...)
	r.cp1.serves(r.members...)
	r.cp1.eventually("kubectl get configmap kept last")
	atOnce("! ls -d /var/lib/etcdha-recover.*/ && ! ls -d /var/lib/etcd/.etcdha-recover*", r.nodes...)
}

// captures creates a ConfigMap, and runs a capture until the store has it. It returns the last revision of the log.
func (n *node) captures(name string) string {
	n.t.Helper()
	capture := n.start("echo $$ >capture.pid; exec etcdha snapshot capture --store=" + store)
	created := n.must("kubectl create configmap " + name + " -o jsonpath={.metadata.resourceVersion}")
	n.eventually("etcdha snapshot extract configmaps/" + name + " -n default --rev=" + created + " --store=" + store)
	n.must("kill $(cat capture.pid)")
	return find(n.t, `up to revision (\d+)`, capture.wait().stdout)
}
