//go:build linux

package nodes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// TestRestoreIntoANewDirectory does the restore that courses teach, with no flag that etcdutl lacks. The first time, it changes only
// the hostPath, as the courses do, and kube-apiserver keeps running. The second time, it follows the printed steps.
func TestRestoreIntoANewDirectory(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1 := c.node("cp1")
	cp1.must("kubectl create configmap kept; etcdha snapshot save s.db; kubectl delete configmap kept; kubectl create configmap later")

	printed := cp1.must("etcdha snapshot restore s.db --data-dir /var/lib/from-backup 2>&1")
	if lines := strings.Count(strings.TrimSpace(printed), "\n") + 1; lines > 17 { // a configuration adds one line
		t.Errorf("the restore prints %d lines, want at most 17:\n%s", lines, printed)
	}
	expect.Omits(t, printed, "level=")
	firstCheck := find(t, `next  (.*)`, printed)
	cp1.prints(firstCheck, 10, "etcd does not use the restored directory")

	cp1.must("sed -i 's, path: /var/lib/etcd$, path: /var/lib/from-backup,' /etc/kubernetes/manifests/etcd.yaml")
	c.until("etcd serves the restored data", func() error { return cp1.run(firstCheck).err() })
	cp1.listsWhatEtcdHas()

	cp1.must("kubectl delete configmap kept; kubectl create configmap later")
	printed = cp1.prints("etcdha snapshot restore s.db --data-dir /var/lib/again", 0)
	check := find(t, `next  (.*)`, printed)
	cp1.prints(check, 10, "etcd does not use the restored directory")

	file := find(t, `In (\S+), change the hostPath`, printed)
	from, to := find(t, `hostPath (\S+) to`, printed), find(t, `hostPath \S+ to (\S+),`, printed)
	cp1.must(find(t, `\d\. (etcdha host stop .*)`, printed))
	cp1.must(fmt.Sprintf("sed -i 's, path: %s$, path: %s,' %s", from, to, file))
	cp1.must(find(t, `\d\. (etcdha host start .*)`, printed))

	c.isWhole([]*node{cp1}, "kept")
	cp1.listsWhatEtcdHas()
	cp1.must(find(t, `(etcdha host restart apiserver)`, cp1.prints(check, 0, "ok    origin")))

	// kube-apiserver compacts the history every five minutes.
	cp1.must("etcdha compact")
	cp1.prints(check, 0, "has compacted its history")
}

// listsWhatEtcdHas waits until Kubernetes lists the same objects as etcd has, of several types. The ConfigMap "kept" must be back.
func (n *node) listsWhatEtcdHas() {
	n.t.Helper()
	const compare = `for type in configmaps secrets pods serviceaccounts deployments; do
  diff <(kubectl get $type -A --no-headers -o custom-columns=:.metadata.namespace,:.metadata.name | awk 'NF { print $1 "/" $2 }' | sort) \
    <(etcdctl --endpoints=` + stackedServer + asMember + ` get --prefix --keys-only /registry/$type/ |
      grep . | cut -d/ -f4- | sort) || exit
done
kubectl get configmaps -o name | grep -x configmap/kept && ! kubectl get configmaps -o name | grep later`

	n.cluster.until("Kubernetes lists what etcd has", func() error { return n.run(compare).err() })
}
