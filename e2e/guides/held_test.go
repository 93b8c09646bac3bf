package guides

import (
	"strconv"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

const upgradeHeading = "Take a backup before `kubeadm upgrade`, and keep it for good"

// TestUpgrade in e2e/nodes runs the same block before a real upgrade, and goes back to its backup.
func TestTheBackupBeforeAnUpgradeIsNeverPruned(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	n := newNode(t)
	n.etcd.Put(t, "key", "before the upgrade")

	n.prepare(blocks(t, "docs/backup.md", upgradeHeading)[0])
	held := n.backups()[1]

	// prune keeps the newest rehearsed backup anyway.
	newest := n.save()
	n.prepare("etcdha restore rehearse " + newest)
	n.pruneToTheNewest()

	expect.Equal(t, "the backup was rehearsed", held.Rehearsal != nil, true)
	expect.Equal(t, "the remaining backups", idsOf(n.backups()), []string{held.ID, newest})
}

// "latest" skips a suspicious backup, so the block would otherwise hold and rehearse an older one, and succeed.
func TestASuspiciousBackupStopsTheUpgrade(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	n := newNode(t)
	for i := range 200 {
		n.etcd.Put(t, "/registry/configmaps/shop/"+strconv.Itoa(i), "k8s\x00") // the prefix of a Kubernetes object
	}
	n.save()
	_, err := n.etcd.Client.Delete(t.Context(), "/registry/", clientv3.WithPrefix())
	expect.NoError(t, err)

	printed, code := n.run(blocks(t, "docs/backup.md", upgradeHeading)[0])

	expect.Equal(t, "the exit code", code, 1)
	expect.Contains(t, printed, "suspicious: ")
	expect.Omits(t, printed, "is on hold")
}
