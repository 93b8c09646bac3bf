//go:build linux

package nodes

import (
	"fmt"
	"testing"
)

// TestRestoreIntoANewDirectory does the restore that courses teach, and follows the steps that it prints.
func TestRestoreIntoANewDirectory(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1 := c.node("cp1")
	cp1.must("kubectl create configmap kept; etcdha snapshot save s.db; kubectl delete configmap kept")

	printed := cp1.prints("etcdha restore s.db --kubernetes --apiserver-stopped --data-dir /var/lib/from-backup", 0)
	check := find(t, `next  (.*)`, printed)
	cp1.prints(check, 10, "etcd does not use the restored directory")

	file := find(t, `In (\S+), change the hostPath`, printed)
	from, to := find(t, `hostPath (\S+) to`, printed), find(t, `hostPath \S+ to (\S+)`, printed)
	cp1.must(find(t, `\d\. (etcdha host stop .*)`, printed))
	cp1.must(fmt.Sprintf("sed -i 's, path: %s$, path: %s,' %s", from, to, file))
	cp1.must(find(t, `\d\. (etcdha host start .*)`, printed))

	c.isWhole([]*node{cp1}, "kept")
	cp1.prints(check, 0, "ok    origin")

	// kube-apiserver compacts the history every five minutes.
	cp1.must("etcdha compact")
	cp1.prints(check, 0, "has compacted its history")
}
