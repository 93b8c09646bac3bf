//go:build linux

package nodes

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// writeLargeValues keeps the db small and the WAL growing. It notes each write that fails.
const writeLargeValues = `while [ ! -e enough ]; do
  revision=$(head -c 700000 /dev/urandom | etcdctl --command-timeout=1m put large -w fields | sed -n 's/"Revision" : //p')
  [ -n "$revision" ] || echo failed >>failures
  [ $((revision % 20)) != 0 ] || [ "$revision" -le 20 ] || etcdctl compact $((revision - 20)) >/dev/null
  sleep 0.3
done`

// The service, its spool and its store share a small disk with etcd. Its user can read neither the unit nor the data of etcd.
func TestSmallDisk(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	n := c.boot("w1")
	n.write(etcdUnitFile, "[Service]\nExecStart=/usr/bin/etcd --data-dir=/var/small/etcd\n[Install]\nWantedBy=multi-user.target\n")
	n.must(`systemctl disable --now kubelet; mount --mkdir -t tmpfs -o size=1200m,mode=755 tmpfs /var/small
mkdir /var/small/cache; mount --bind /var/small/cache /var/cache
chmod 600 /etc/systemd/system/etcd.service; systemctl enable --now etcd`)
	n.eventually("etcdctl put small value")
	n.prints("etcdha init --store /var/small/backups --endpoints 127.0.0.1:2379", 0, "shares etcd's disk", "up to 72 backups")
	n.must("etcdha member guard --yes")
	n.must(`sed -i -e 's/snapshot: {.*/snapshot: {schedule: "@every 10s"}/' -e 's/rehearse: {.*/rehearse: {schedule: "@every 30s"}/' \
  /etc/etcdha/config.yaml; systemctl enable --now etcdha`)
	const (
		metrics = "curl -sS --insecure https://127.0.0.1:2391/metrics"
		refusal = "journalctl -u etcdha | grep 'must stay free for etcd' | grep job=snapshot"
		etcd    = "systemctl show etcd --property=MainPID,ActiveState"

		// The shared disk is the only problem.
		onlyOneDisk = `etcdha status | tee /dev/stderr | grep -E '^  (warning|danger) ' >problems || true
grep 'one disk holds the only member' problems; test "$(wc -l <problems)" = 1`
	)
	n.eventually(onlyOneDisk)
	n.eventually(metrics + " | grep -c '^etcdha_disk_low{.*} 0' | grep -x 2")
	before := n.must(etcd)
	n.must("fallocate -l 300M /var/small/images")
	writer := n.start(writeLargeValues)

	n.eventually(metrics + " | grep -c '^etcdha_disk_low{.*} 1' | grep -x 2")
	if n.run(refusal).code == 0 {
		t.Error("a backup was refused before the warning")
	}
	n.prints("etcdha status", 13, "etcd's disk is low on space", "the disk of the store main is low on space")
	n.eventually(refusal)
	n.eventually("{ etcdha status || true; } | grep 'rehearse was put off'")
	// etcd exits only when it needs the file that it could not allocate.
	n.must("ls /var/small/etcd/member/wal/*.wal >wal")
	n.eventually("ls /var/small/etcd/member/wal/*.wal | grep -cvFf wal | grep -x '[2-9]'")
	n.must("touch enough")
	expect.NoError(t, writer.wait().err())
	n.must("test ! -e failures")

	n.must("touch full; rm /var/small/images; mount -o remount,size=2g /var/small")
	n.eventually("find /var/small/backups -name manifest.json -newer full | grep .")
	n.eventually(onlyOneDisk)
	n.prints("etcdha init --add-store /share/store", 0, "now lets the service write to /share/store")
	n.eventually("etcdha status")
	if after := n.must(etcd); after != before {
		t.Errorf("etcd was\n%sand is\n%s", before, after)
	}
}
