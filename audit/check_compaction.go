package audit

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
)

// maxUncompacted is the longest time without a compaction that is considered normal. It allows for small databases,
// where etcd may be configured to keep a day of revisions.
const maxUncompacted = 2 * day

// judgeCompaction checks that old revisions are removed. It trusts the backups over the flags, because backups show
// what really happened. It is enough if one apiserver or member compacts, because a compaction applies to the whole
// cluster.
func judgeCompaction(o *observation, r *Result) {
	remedy := advice.Prose("remove --etcd-compaction-interval=0 from the apiservers")
	switch {
	case o.inDatabase.uncompactedFor > maxUncompacted:
		r.fail(advice.Hintf("%s, and check their logs for failed compactions%s", remedy, o.neverCompacted()),
			"etcd had not been compacted for %s when the newest backup was taken on %s",
			status.Age(o.inDatabase.uncompactedFor), status.Date(o.inDatabase.at))
		return
	case o.inDatabase.compacts || slices.ContainsFunc(o.components, component.compacts):
		return
	case o.lacks(r, etcdMembers):
		return
	}

	// No sign of compaction was found. The check fails only if the settings of all apiservers and members were read.
	if need, isUnseen := o.missing[kubernetes]; isUnseen {
		r.needs("%s%s", need, o.neverCompacted().OneLine())
	}
	o.instancesOf(r, apiserverName)
	o.etcdProcesses(r)

	if r.Verdict == Passed {
		r.fail(remedy,
			"compaction is disabled, so etcd's database keeps growing: --etcd-compaction-interval is 0, and --auto-compaction-retention is not set")
	}
}

// neverCompacted returns the hint for an etcd without Kubernetes, or an empty hint. Even without the API, etcd's keys may show
// Kubernetes.
func (o *observation) neverCompacted() advice.Hint {
	if o.etcd == nil {
		return o.commands().NeverCompacted()
	}
	return o.etcd.WithCommands(o.commands()).Commands().NeverCompacted()
}

// compacts reports whether a component is known to remove old revisions. An apiserver does so by default, and etcd does not.
func (c component) compacts() bool {
	switch c.name {
	case apiserverName:
		return c.duration("etcd-compaction-interval", 5*time.Minute) != 0
	case etcdName:
		_, file := c.setting("config-file") // with a configuration file, etcd ignores all other settings
		retention, _ := c.setting("auto-compaction-retention")
		d, err := time.ParseDuration(retention)
		isOff := retention == "" || retention == "0"
		isZeroDuration := err == nil && d == 0
		return !file && !isOff && !isZeroDuration
	}
	return false
}
