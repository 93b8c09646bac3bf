//go:build linux

package install

import "testing"

// The service starts without its share, writes nothing to the disk below, and uses the share as soon as it is mounted.
func TestServiceWithoutItsShare(t *testing.T) {
	t.Parallel()
	for name, store := range map[string]string{"on the mount point": "/mnt/backup", "below it": "/mnt/backup/etcd"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := boot(t)
			h.etcd("--data-dir=/var/lib/etcd")
			h.must(etcdctl + " put key value")
			h.download("deb", newer)
			h.must(lines(t, "deb", 3)[0])
			h.must(`mkdir -p /mnt/backup /srv/nas/lost+found /srv/nas/@eaDir
echo /srv/nas /mnt/backup none bind,noauto >/etc/fstab
mount /mnt/backup
etcdha init --endpoints http://127.0.0.1:2379 --store ` + store)
			h.must("umount /mnt/backup; etcdha init || echo exit $?", "/mnt/backup is listed in /etc/fstab, but is not mounted",
				"^exit 12$")

			h.must(`sed -i 's/snapshot: .*/snapshot: {schedule: "@every 2s", deadline: 10s}/' /etc/etcdha/config.yaml
systemctl start etcdha`)
			h.until("journalctl -u etcdha | grep 'job=snapshot.*not mounted'")
			h.must("mount /mnt/backup")
			h.awaitBackup()
			h.must("systemctl stop etcdha; etcdha snapshot verify latest", verified)
			h.must("umount /mnt/backup; find /mnt/backup -printf '%p %u'", `\A/mnt/backup root\z`)
		})
	}
}
