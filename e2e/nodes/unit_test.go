//go:build linux

package nodes

import "testing"

// After a failure, systemd would wait for five minutes. The shell ignores SIGTERM, and so does an apiserver without etcd.
const (
	etcdUnit = `[Service]
Type=notify
EnvironmentFile=-/etc/default/etcd
ExecStart=/usr/bin/etcd --name=w1 --data-dir=/var/lib/etcd $FLAGS
Restart=always
RestartSec=300
[Install]
WantedBy=multi-user.target
`
	deafUnit = `[Service]
ExecStart=/bin/sh -c 'trap "" TERM; while :; do sleep 1; done'
TimeoutStopSec=1h
[Install]
WantedBy=multi-user.target
`
)

// The commands that stop and start static pods do the same with the units of a real systemd.
func TestUnitsStopAndStart(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	n := c.boot("w1")
	n.prints("etcdha host start etcd", 2, "no static pod manifest or systemd unit for etcd")
	n.prints("etcdha host stop etcd apiserver", 0, "no static pod manifest or systemd unit for etcd",
		"no static pod manifest or systemd unit for kube-apiserver")
	n.write("/etc/systemd/system/etcd.service", etcdUnit)
	n.write("/etc/systemd/system/kube-apiserver.service", deafUnit)
	n.must("etcdha host start etcd apiserver; etcdctl --command-timeout=1m put kept yes")

	const process = "systemctl show etcd -p MainPID"
	first := n.must(process)
	if again := n.must("etcdha host start etcd >&2; " + process); again != first {
		t.Errorf("start has replaced %s by %s", first, again)
	}
	if next := n.must("etcdha host restart etcd >&2; " + process); next == first {
		t.Errorf("restart has left %s", first)
	}

	const isStopped = "flock -n /var/lib/etcd/member/snap/db true; [ $(systemctl show etcd kube-apiserver -p MainPID | grep -c =0$) = 2 ]"
	n.must("etcdha host stop etcd apiserver; " + isStopped)
	c.cutPower([]*node{n})
	n.must(isStopped)

	n.write("/etc/default/etcd", "FLAGS=--no-such-flag\n")
	n.prints("etcdha host start etcd --wait=2m", 1, "etcd ends after each start", "status=2/INVALIDARGUMENT")
	n.must("etcdha host log etcd --lines=50 | grep 'flag provided but not defined'")
	n.must("rm /etc/default/etcd; etcdha host start etcd --wait=2m")
	c.cutPower([]*node{n})
	c.until("etcd has its key", func() error { return n.run("etcdctl get kept | grep -x yes").err() })

	n.must("etcdha host stop etcd")
	n.start("etcd --data-dir=/var/lib/etcd --name=w1")
	c.until("an etcd runs by hand", func() error { return n.run("etcdctl endpoint health").err() })
	n.prints("etcdha host stop etcd --wait=2s", 11, "data directory /var/lib/etcd is in use")
}
