package audit

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status"
)

const topicElection = "leader election"

var electionChecks = []Check{
	{ID: "election-enabled", Topic: topicElection, judge: judgeElectionEnabled,
		Title: "kube-controller-manager and kube-scheduler elect a leader",
		Why:   "Without an election, several instances work at the same time and undo each other's changes."},
	{ID: "election-times", Topic: topicElection, judge: judgeElectionTimes,
		Title: "a failed leader is replaced within a minute",
		Why:   "Until a new leader takes over, no Pod is scheduled, and no Deployment, Node or Endpoint is updated."},
	{ID: "election-margins", Topic: topicElection, judge: judgeElectionMargins,
		Title: "the lease timeouts prevent two leaders at once, and are long enough to survive an etcd election",
		Why:   "Two leaders undo each other's changes. A leader that gives up too early stops working whenever etcd pauses briefly."},
	{ID: "election-holder", Topic: topicElection, judge: judgeHolder,
		Title: "each lease is held by a running instance",
		Why:   "If no instance renews the lease, the controllers are not running."},
	{ID: "election-standby", Topic: topicElection, judge: judgeStandby,
		Title: "another instance is ready to take over from each leader",
		Why:   "If the other instances are broken, nobody notices until the leader fails. Then no instance takes over."},
	{ID: "election-changes", Topic: topicElection, judge: judgeChanges,
		Title: "the leaders do not change often",
		Why:   "Frequent leader changes indicate a slow etcd or restarts. Each change pauses the component."},
}

// electedComponents lists the components that elect a leader. Each has a lease of the same name in kube-system.
var electedComponents = []string{controllerName, schedulerName}

func judgeElectionEnabled(o *observation, r *Result) {
	for _, name := range electedComponents {
		for _, c := range o.instancesOf(r, name) {
			value, ok := c.flag("leader-elect")
			set, _ := c.setting("leader-elect")

			switch {
			case ok && value != "true":
				r.down(advice.Prose("remove --leader-elect="+value), "%s on %s runs with --leader-elect=%s", name, c.node, value).on(c.node)
			case !ok && c.hasUnreadConfig():
				r.needs("the configuration file of %s on %s, because that file may disable leader election: run etcdha there", name, c.node)
			case !ok && set == "false":
				r.down(advice.Prose("remove leaderElection.leaderElect from its --config"),
					"the --config file for %s on %s has leaderElect: false", name, c.node).on(c.node)
			case o.leadsAlone(&c):
				r.down(advice.Prose("remove --leader-elect-resource-namespace and --leader-elect-resource-name, "+
					"or set the same values on all instances"),
					"two %s instances are both acting as leader: the instance on %s uses the lease %s, but the others use %s", name, c.node,
					c.leaseName(), o.leaseName(name)).on(c.node)
			}
		}
	}
}

// leaseName returns the namespace/name of the lease that c uses for leader election.
func (c component) leaseName() string {
	namespace, _ := c.setting("leader-elect-resource-namespace")
	name, _ := c.setting("leader-elect-resource-name")
	return cmp.Or(namespace, systemNamespace) + "/" + cmp.Or(name, c.name)
}

// leaseName returns the namespace/name of the lease that most instances of the named component use.
func (o *observation) leaseName(name string) string {
	usual := component{name: name}.leaseName()
	count := map[string]int{}
	for _, c := range o.components {
		if c.name == name && !c.hasUnreadConfig() {
			count[c.leaseName()]++
		}
	}

	for _, lock := range sortedKeys(count) {
		if count[lock] > count[usual] {
			usual = lock
		}
	}
	return usual
}

// leadsAlone reports whether c acts as leader regardless of the other instances. This happens if c has leader election
// disabled, or uses a different lease.
func (o *observation) leadsAlone(c *component) bool {
	elected, _ := c.setting("leader-elect")
	return elected == "false" || !c.hasUnreadConfig() && c.leaseName() != o.leaseName(c.name)
}

func judgeStandby(o *observation, r *Result) {
	for l := range o.electedLeases(r) {
		if l.holder == "" { // the election-holder check reports a lease without a holder
			continue
		}
		if !slices.ContainsFunc(o.hosts(), func(p hostInfo) bool { return p.name == l.holder }) { // managed clusters hide the leader's host
			r.needs("the host that runs the %s leader: the lease holder %s does not match any node name", l.component, l.holder)
			continue
		}

		// Simulate the loss of the leader's host.
		var after Cost
		(&failure{observation: o, lost: []string{l.holder}}).estimateTakeover(&after, l)

		add := r.warn
		broken := false
		if after.Effect == Stops {
			add = r.fail
		}

		for _, c := range o.instancesOf(r, l.component) {
			if c.state == Down && c.node != l.holder {
				f := add(advice.Commandf("kubectl -n kube-system logs --prefix --tail 20 -l component=%s", c.name).Hint(),
					"%s on %s is not ready to take over: %s", c.name, c.node, cmp.Or(c.problem, "its Pod is not ready"))
				f.on(c.node).because("nodes-ready")
				f.broken = true
				broken = true
			}
		}

		if after.Effect == Stops && !broken {
			cause := "election-enabled"
			if len(o.controlPlaneHosts()) == 1 {
				cause = "nodes-count"
			}
			r.fail(advice.Prose("check that the other control-plane nodes have a manifest or systemd unit for this component"),
				"%s is running only on %s: no other instance can take over", l.component, l.holder).because(cause)
		}
	}
}

// election holds the timeouts of a leader election. See k8s.io/client-go/tools/leaderelection.
type election struct{ lease, renew, retry time.Duration }

func (c component) election() election {
	return election{
		lease: c.duration("leader-elect-lease-duration", 15*time.Second),
		renew: c.duration("leader-elect-renew-deadline", 10*time.Second),
		retry: c.duration("leader-elect-retry-period", 2*time.Second),
	}
}

// longestRetry is the longest pause between two attempts to acquire a lease, as a multiple of the retry period.
// client-go adds a jitter of up to 1.2 periods (its JitterFactor).
const longestRetry = 2.2

// takeover returns the longest time until another instance replaces a failed leader, rounded up to seconds.
//
// In the worst case, the instance sees the last renewal one retry late, waits for the lease to expire, and then needs
// one more retry.
func (e election) takeover() time.Duration {
	exact := e.lease + time.Duration(2*longestRetry*float64(e.retry))
	return (exact + time.Second - 1).Truncate(time.Second)
}

// takeover returns the longest time that the given instance needs to take over the lease. The duration stored in the
// lease overrides the instance's own setting.
func (l *lease) takeover(by component) time.Duration {
	e := by.election()
	e.lease = cmp.Or(l.duration, e.lease)
	return e.takeover()
}

// slowTakeover is the longest acceptable time to replace a failed leader. With default settings, a takeover needs up to 24 s.
const slowTakeover = time.Minute

func judgeElectionTimes(o *observation, r *Result) {
	for _, name := range electedComponents {
		for _, c := range o.instancesOf(r, name) {
			if c.hasUnreadConfig() {
				r.needs("the --config file for %s on %s, which may set different timeouts: run etcdha there", name, c.node)
			} else if e := c.election(); e.takeover() > slowTakeover {
				r.warn(advice.Prose("remove the --leader-elect-... flags: the defaults are 15s, 10s and 2s"),
					"if the %s leader on %s fails, another instance needs up to %s to take over",
					name, c.node, e.takeover()).on(c.node)
			}
		}
	}
}

// judgeElectionMargins checks that the lease timeouts rule out two leaders at once and outlast an etcd election.
//
// It need not check that the renew deadline lies between the retry period and the lease duration, because client-go
// refuses to start otherwise.
func judgeElectionMargins(o *observation, r *Result) {
	pause, assumed := o.electionPause()
	pause /= 2 // assume a single round of voting, because ties are rare

	for _, name := range electedComponents {
		for _, c := range o.instancesOf(r, name) {
			if c.hasUnreadConfig() {
				r.needs("the --config file for %s on %s, which may set different timeouts: run etcdha there", name, c.node)
				continue
			}

			e := c.election()
			// The renew deadline starts at the next attempt to renew, which is one retry period after the last success.
			if last := e.retry + e.renew; last > e.lease {
				r.warn(advice.Hintf("set --leader-elect-lease-duration to more than %s, or remove the --leader-elect-... flags", last),
					"two leaders can be active at once: %s on %s may keep acting as leader for %s after it last renewed its lease, "+
						"but another instance takes over after %s", name,
					c.node, last, e.lease).on(c.node)
			}

			switch {
			case assumed:
				r.needs("etcd's --election-timeout, to compare it with --leader-elect-renew-deadline")
			case e.renew < pause:
				r.warn(advice.Hintf("set --leader-elect-renew-deadline to more than %s. "+
					"Set --leader-elect-lease-duration to more than the renew deadline plus the retry period", pause),
					"%s on %s gives up leadership if it cannot renew its lease for %s, but etcd can take %s to elect a leader", name,
					c.node,
					e.renew, pause).on(c.node)
			}
		}
	}
}

// leaderCauses lists the checks whose findings can explain why a leader does not renew its lease.
var leaderCauses = []string{"etcd-quorum", "etcd-alarms", "webhooks", "nodes-ready", "apiservers-ready"}

func judgeHolder(o *observation, r *Result) {
	for l := range o.electedLeases(r) {
		remedy := advice.Hintf("check the %s log on each control-plane node", l.component)
		switch age := o.at.Sub(l.renewed); {
		case l.holder == "":
			r.down(remedy, "%s has no leader: no instance holds its lease", l.component).because(leaderCauses...)
		case age > o.longestTakeover(l):
			r.down(remedy, "%s on %s has not renewed its lease for %s", l.component, l.holder, status.Age(age)).on(l.holder).because(leaderCauses...)
		case len(o.controlPlane()) > 0 && !slices.ContainsFunc(o.nodes, func(n node) bool { return n.name == l.holder }):
			r.warn(remedy, "%s holds the %s lease, but is not a known node", l.holder, l.component)
		}
	}
}

// electedLeases yields the leases of the controller manager and the scheduler. If a lease is missing, it marks the
// check as not checked.
func (o *observation) electedLeases(r *Result) iter.Seq[*lease] {
	return func(yield func(*lease) bool) {
		if o.lacks(r, kubernetes) {
			return
		}

		for _, name := range electedComponents {
			if l := o.lease(name); l == nil {
				r.needs("the lease %s in kube-system", name)
			} else if !yield(l) {
				return
			}
		}
	}
}

// longestTakeover returns the longest time until another instance holds a lease that is no longer renewed.
func (o *observation) longestTakeover(l *lease) time.Duration {
	longest := l.takeover(component{})
	for _, c := range o.components {
		if c.name == l.component {
			longest = max(longest, l.takeover(c))
		}
	}
	return longest
}

func (o *observation) lease(component string) *lease {
	i := slices.IndexFunc(o.leases, func(l lease) bool { return l.component == component })
	if i < 0 {
		return nil
	}
	return &o.leases[i]
}

// changesPerDay is the tolerated number of leader changes per day. Upgrades and reboots cause fewer changes than this.
const changesPerDay = 1.0

// initialChanges is the number of leader changes per node that are tolerated in addition to changesPerDay. It allows
// for rolling restarts in a new cluster.
const initialChanges = 2

func judgeChanges(o *observation, r *Result) {
	for l := range o.electedLeases(r) {
		usual := initialChanges*float64(len(o.controlPlaneHosts())) + changesPerDay*o.at.Sub(l.created).Hours()/24
		if float64(l.changes) > usual {
			r.warn(advice.Prose("check for restarts and for slow etcd disks (etcd_disk_wal_fsync_duration_seconds)"),
				"the %s leader has changed %d times in %s", l.component, l.changes, status.Age(o.at.Sub(l.created)))
		}
	}
}
