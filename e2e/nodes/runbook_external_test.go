//go:build linux

package nodes

import (
	"maps"
	"slices"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The runbook of a control plane with an external etcd in static pods is typed after each disaster in it. kubelet runs one apiserver, and
// systemd the other one.
func TestRunbookOfAnExternalEtcd(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1, cp2 := c.bootWithPatches("cp1"), c.boot("cp2")
	members := c.newExternalEtcd(cp1, asStaticPod)
	c.kubeadm = withEtcd(members...)
	c.init(cp1)
	cp2.runAPIServerLike(cp1)
	cp1.must("etcdha snapshot save --store=" + store)
	cp1.captures("kept") // only the log has it
	b := readRunbook(members, []*node{cp1, cp2}, cp1.must("etcdha restore runbook --store="+store))

	loses := func(title string, lost ...*node) {
		c.cutPower(lost, lost...)
		b.follow(title, lost...)
	}
	for _, disaster := range []func(){
		b.undoChanges,
		func() { atOnce("etcdha host stop etcd", members...); b.follow("No member answers") },
		func() { loses("A member is lost", members[2]) },
		func() { members[2].corrupt(); b.follow("A CORRUPT alarm", members[2]) },
		func() { loses("Most members will never start", members[1:]...) },
		b.goBack,
		func() { loses("No data directory is left", members...) },
		b.loseHosts,
	} {
		disaster()
		c.hasVoters(b.members...)
		for _, n := range b.apiservers {
			cp1.eventually("kubectl --server=https://" + n.address + ":6443 --request-timeout=10s get configmap kept")
		}
	}
	c.canUpgrade(cp1)
	if len(b.steps) > 0 {
		t.Errorf("not typed: %q", slices.Collect(maps.Keys(b.steps)))
	}
}

// runAPIServerLike lets systemd run an apiserver with the flags and the CAs of another node.
func (n *node) runAPIServerLike(other *node) {
	n.t.Helper()
	flags := strings.ReplaceAll(other.must("pgrep -ax kube-apiserver | cut -d ' ' -f 3-"), "="+other.address, "="+n.address)
	n.write("/etc/systemd/system/kube-apiserver.service",
		"[Install]\nWantedBy=multi-user.target\n[Service]\nRestart=always\nRestartSec=5\n"+
			"TimeoutStopSec=10\nExecStart=/usr/bin/kube-apiserver "+flags)
	n.must(`systemctl disable --now kubelet; cd /etc/kubernetes
scp -r ` + other.name + `:{/etc/kubernetes/pki,kubeadm-init.yaml} .; rm pki/apiserver.{crt,key}
kubeadm init phase certs apiserver --config=kubeadm-init.yaml; systemctl enable --now kube-apiserver`)
	other.lists(apiserverAddresses, other.address, n.address)
}

// corrupt changes a value in the db of a member.
func (n *node) corrupt() {
	n.must("etcdha host stop etcd")
	db, err := bolt.Open(n.disk("/var/lib/etcd/member/snap/db"), 0o600, nil)
	expect.NoError(n.t, err)
	expect.NoError(n.t, db.Update(func(tx *bolt.Tx) error {
		records := tx.Bucket([]byte("key"))
		key, value := records.Cursor().Last()
		changed := slices.Clone(value)
		changed[len(changed)/2] ^= 1
		return records.Put(slices.Clone(key), changed)
	}))
	expect.NoError(n.t, db.Close())
	n.must("mv /etc/kubernetes/etcd.yaml " + etcdFile) // kubeadm's etcd compares its data with the others when it starts, and ends
}

// undoChanges deletes a namespace and changes objects. The log of each first step names the revision for the others.
func (b *book) undoChanges() {
	n := b.apiservers[0]
	putBack := func(title, change string) {
		steps := b.take(title)
		b.known = strings.NewReplacer("48213100", find(n.t, `(\d+) +deleted +`+change, b.typeStep(steps[0], nil)))
		for _, step := range steps[1:] {
			b.typeStep(step, nil)
		}
	}
	n.must("kubectl create namespace shop; kubectl -n shop create configmap prices --from-literal=tea=3; kubectl delete namespace shop")
	putBack("A namespace was deleted", "namespaces/shop")
	n.must(`kubectl delete configmap kept; kubectl -n shop patch configmap prices -p '{"data": {"tea": "0"}}'`)
	putBack("A batch job has changed", "configmaps/kept")
	n.prints("kubectl -n shop get configmap prices -o jsonpath={.data}", 0, `{"tea":"3"}`)
}

// goBack deletes an object, and restores the time before that.
func (b *book) goBack() {
	n := b.apiservers[0]
	// Revisions have the times of leases. One is renewed before the moment, and another one after it.
	var at string
	for range 2 {
		at = strings.TrimSpace(n.must("date -u -d '1 second' +%FT%TZ"))
		n.eventually(`[[ $(kubectl -n kube-system get leases --no-headers -o custom-columns=:spec.renewTime | ` +
			`LC_ALL=C sort | grep ^2 | tail -n 1) > ` + at + " ]]")
	}
	n.eventually("kubectl delete configmap kept --ignore-not-found")
	b.known = strings.NewReplacer("2026-11-20T23:52:11Z", at, "etcdha recover", "etcdha recover --yes")
	b.typeStep(b.take("The API no longer works")[0], nil)
}

// loseHosts moves etcd to new hosts.
func (b *book) loseHosts() {
	for _, n := range b.members {
		n.destroy()
	}

	cp1 := b.apiservers[0]
	b.spare = []*node{cp1.cluster.bootEtcdHost("w4", cp1), cp1.cluster.bootEtcdHost("w5", cp1)}
	// The printed manifest has the image of the etcd project. The other host gets a unit.
	b.spare[0].runKubeletAlone()
	b.spare[0].must(`ctr -n k8s.io images tag $(ctr -n k8s.io images ls -q | ` +
		`grep /etcd:) registry.k8s.io/etcd:v$(etcd --version | sed -n 's/etcd Version: //p')`)
	b.known = strings.NewReplacer("10.0.0.11", b.spare[0].address)

	steps := b.take("All etcd hosts are lost")
	for _, step := range steps[:len(steps)-1] {
		b.typeStep(step, nil)
	}

	for _, n := range b.apiservers { // as the last step says
		n.serves(b.spare[0])
	}
	b.typeStep(steps[len(steps)-1], nil)
	for _, n := range b.apiservers {
		n.serves(b.spare...)
	}
	b.members = b.spare
}
