package audit

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/status"
)

// idleCompaction is the longest time without a compaction that settings for small databases cause: etcd itself then keeps the
// revisions of a day.
const idleCompaction = 2 * day

// judgeCompaction believes the backups first, since they show what was done, and not what was asked for. One apiserver or one
// member that compacts is enough: it does so for all.
func judgeCompaction(o *observation, r *Result) {
	const remedy = "remove --etcd-compaction-interval=0 from the apiservers"
	switch {
	case o.inDatabase.idle > idleCompaction:
		r.fail(remedy+", and check their logs for failed compactions"+o.commands().NeverCompacted(),
			"etcd had not been compacted for %s when the newest backup was taken on %s",
			status.Age(o.inDatabase.idle), status.Date(o.inDatabase.at))
		return
	case o.inDatabase.compacts || slices.ContainsFunc(o.components, component.compacts):
		return
	case o.lacks(r, etcdMembers):
		return
	}
	if need, isUnseen := o.missing[kubernetes]; isUnseen {
		r.needs("%s; without Kubernetes, etcd never compacts unless --auto-compaction-retention is set", need)
	}
	o.named(r, apiserverName)
	o.etcdProcesses(r)
	if r.Verdict == Passed {
		r.fail(remedy, "compaction is disabled, so etcd's database keeps growing: --etcd-compaction-interval is 0, and "+
			"--auto-compaction-retention is not set")
	}
}

// compacts reports whether a component is known to remove old revisions. An apiserver does so by default, and etcd does not.
func (c component) compacts() bool {
	switch c.name {
	case apiserverName:
		return c.duration("etcd-compaction-interval", 5*time.Minute) != 0
	case etcdName:
		_, file := c.setting("config-file") // etcd ignores all other settings beside a file
		retention, _ := c.setting("auto-compaction-retention")
		d, err := time.ParseDuration(retention)
		return !file && retention != "" && retention != "0" && (err != nil || d != 0)
	}
	return false
}
