package audit

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/status"
)

// failure simulates the loss of some hosts.
type failure struct {
	*observation
	lost        []string             // names of the lost hosts
	members     []*membership.Member // the running etcd members on the lost hosts
	leaderLost  bool                 // true if the etcd leader is on a lost host
	etcdStopped bool                 // true if etcd stops without the lost hosts
	uncertain   bool                 // true if the effect of the loss cannot be determined
	pause       time.Duration        // how long the remaining apiservers may be unable to use etcd
	assumed     bool                 // true if pause was computed from default settings
}

func (f *failure) isLost(host string) bool { return slices.Contains(f.lost, host) }

func (f *failure) findMembers() {
	if f.etcd == nil {
		return
	}

	for i := range f.etcd.Members {
		if m := &f.etcd.Members[i]; f.isLost(f.hostOf(m)) && (m.Status != nil || f.etcd.Health(m).IsUp()) {
			f.members = append(f.members, m)
			f.leaderLost = f.leaderLost || m.ID == f.etcd.Leader
		}
	}
}

func (f *failure) etcdCost() Cost {
	c := Cost{Part: PartEtcd, Effect: EffectUnknown}
	if f.etcd == nil {
		return c
	}

	state := f.etcd.Reported()
	// unseen is true if the cluster has quorum, although this host reaches too few voters for one. The unreachable members
	// may then be healthy.
	unseen := f.etcd.HasQuorum && state.Count().Tolerates() < 0
	left := slices.ContainsFunc(f.etcd.Listed(), func(m *membership.Member) bool { return !f.isLost(f.hostOf(m)) })

	// Count the voters as if the lost members no longer responded.
	state.Members = slices.Clone(state.Members)
	for i := range state.Members {
		if slices.ContainsFunc(f.members, func(m *membership.Member) bool { return m.ID == state.Members[i].ID }) {
			state.Members[i].Answers = false
		}
	}
	count := state.Count()
	if unseen && left {
		return c
	}

	c.Effect = Stays
	c.Left = count.Able
	c.Total = count.Voters
	switch {
	case !left:
		c.Effect = Stops
		c.Note = "no member is left; " + f.restoreNote()
	case count.Tolerates() < 0:
		c.Effect = Stops
	case f.leaderLost:
		pause, assumed := f.electionPause()
		c.Effect = Pauses
		c.Seconds = seconds(pause)
		c.Assumed = assumed
	}
	return c
}

// restoreNote describes how much data a restore from the remaining backups would lose.
func (f *failure) restoreNote() string {
	left := f.backupLeft()
	switch effect := f.backupCost().Effect; {
	case effect == EffectUnknown:
		return "it is unknown whether a backup exists"
	case left == nil:
		return "without a backup elsewhere, everything is lost"
	}
	return "a restore would lose the changes from the last " + status.Age(f.at.Sub(left.Started))
}

// electionPause returns how long etcd may need to elect a leader, and whether default settings were assumed.
//
// A follower waits between one and two election timeouts before it becomes a candidate (see go.etcd.io/raft). In about
// one election in ten, two followers become candidates in the same heartbeat interval and can tie. The result therefore
// allows for a second round.
func (o *observation) electionPause() (pause time.Duration, assumed bool) {
	longest := time.Duration(0)
	for _, c := range o.components {
		if c.name != etcdName {
			continue
		}

		value, set := c.setting("election-timeout")
		_, file := c.setting("config-file") // with a configuration file, etcd ignores all other settings
		isUnknown := !set && c.config == nil
		assumed = assumed || file || isUnknown
		if !file {
			longest = max(longest, etcdflags.ElectionTimeout(value))
		}
	}

	return 2 * 2 * cmp.Or(longest, etcdflags.ElectionTimeout("")), assumed || longest == 0
}

// etcdConnectionTimeout is the timeout of an apiserver's connections to etcd. A request can wait this long for a member
// whose host has died.
const etcdConnectionTimeout = 10 * time.Second

// storagePause returns how long the remaining apiservers may see their etcd requests fail or hang.
func (f *failure) storagePause(etcd Cost) (pause time.Duration, assumed bool) {
	if etcd.Effect == Pauses {
		pause = time.Duration(etcd.Seconds) * time.Second
		assumed = etcd.Assumed
	}
	if len(f.members) == 0 {
		return pause, assumed
	}

	for _, s := range f.servers {
		if f.isLost(s.host()) {
			continue
		}
		c := f.componentOn(s.host(), apiserverName)
		if lost, _ := f.etcdServers(c); c == nil || lost > 0 {
			return max(pause, etcdConnectionTimeout), assumed || c == nil
		}
	}

	return pause, assumed
}

// etcdServers counts the entries in an apiserver's --etcd-servers. It returns how many of them point to lost hosts, and
// how many there are in total.
func (f *failure) etcdServers(c *component) (lost, all int) {
	if c == nil {
		return 0, 0
	}

	value, _ := c.flag("etcd-servers")
	servers := etcdclient.Hosts(etcdservers.Split(value)...)
	for _, host := range servers {
		if ipaddress.IsLoopback(host) { // this member runs on the apiserver's own host
			continue
		}
		if slices.ContainsFunc(f.members, func(m *membership.Member) bool { return slices.Contains(etcdclient.Hosts(m.ClientURLs...), host) }) {
			lost++
		}
	}

	return lost, len(servers)
}

// stops reports whether the failure stops an apiserver, because its own host or all of its etcd members are lost.
func (f *failure) stops(s server) bool {
	lost, all := f.etcdServers(f.componentOn(s.host(), apiserverName))
	return f.isLost(s.host()) || lost > 0 && lost == all
}

// staleServerTime is how long the Service default/kubernetes keeps sending Pods to a lost apiserver.
//
// The apiserver's lease in etcd expires after 15 s (DefaultEndpointReconcilerTTL in Kubernetes). etcd notices within
// 500 ms. Another apiserver updates the Service within 10 s (DefaultEndpointReconcilerInterval).
const staleServerTime = 15*time.Second + 500*time.Millisecond + 10*time.Second

// staleTime returns how long a lost apiserver stays in the Service default/kubernetes. The time is longer if etcd loses
// its leader, because the new leader restarts every lease.
func (f *failure) staleTime() (stale time.Duration, assumed bool) {
	if !f.leaderLost {
		return staleServerTime, false
	}

	election, assumed := f.electionPause()
	return staleServerTime + election + election/4, assumed
}

func (f *failure) apiCost() Cost {
	c := Cost{Part: PartAPI, Effect: EffectUnknown}
	if f.etcdStopped { // the apiservers cannot read or write without etcd
		c.Effect = Stops
		return c
	}
	if f.uncertain || len(f.servers) == 0 {
		return c
	}
	if f.hasServer("") && slices.ContainsFunc(f.lost, f.mayServe) {
		return c
	}

	lost := 0
	for _, s := range f.servers {
		switch {
		case !f.works(s):
		case f.stops(s):
			lost++
		default:
			c.Left++
		}
	}
	c.Total = len(f.servers)

	pause := f.pause
	assumed := f.assumed
	if stale, guessed := f.staleTime(); lost > 0 && stale > pause {
		pause = stale
		assumed = guessed
	}

	switch host := f.endpointHost(); {
	case c.Left == 0:
		c.Effect = Stops
	case host != "" && f.isLost(host):
		c.Effect = Stops
		c.Note = f.endpoint.address + " points only to this host"
	case f.endpoint == nil && f.cutsOffClients():
		c.Effect = Stops
		c.Note = "every known kubeconfig points only to this host"
	case pause > 0:
		c.Effect = Pauses
		c.Seconds = seconds(pause)
		c.Assumed = assumed
	default:
		c.Effect = Stays
	}

	return c
}

// cutsOffClients reports whether every known client depends on a single apiserver on a lost host. It ignores
// [localClients] that use the apiserver of their own node.
func (f *failure) cutsOffClients() bool {
	found := false
	for _, c := range f.clients {
		at := f.onlyServer(c)
		if c.usesOwnServer(at) {
			continue
		}
		if !f.isLost(at) {
			return false
		}
		found = true
	}

	return found
}

// works reports whether an apiserver is ready. If this host cannot reach any apiserver directly, all are assumed to work.
func (o *observation) works(s server) bool { return s.err == nil || o.noDirectAccess() }

// mayServe reports whether host could be running one of the apiservers whose node is unknown.
func (o *observation) mayServe(host string) bool {
	return !o.hasServer(host) && slices.ContainsFunc(o.nodes, func(n node) bool { return n.name == host })
}

// electedCost returns what happens to a component that elects a leader.
func (f *failure) electedCost(part, name string) Cost {
	c := Cost{Part: part, Effect: EffectUnknown}
	serverLeft := slices.ContainsFunc(f.servers, func(s server) bool { return !f.stops(s) && f.works(s) })
	allServersLost := len(f.servers) > 0 && !serverLeft
	l := f.lease(name)

	switch {
	// Without etcd, or without any apiserver, no instance can hold the leader election lease.
	case f.etcdStopped || allServersLost && !f.uncertain:
		c.Effect = Stops
	case l == nil || f.uncertain:
	case l.holder == "" || f.at.Sub(l.renewed) > f.longestTakeover(l):
		c.Effect = Stops
		c.Note = "nobody leads now"
	case f.isLost(l.holder):
		f.estimateTakeover(&c, l)
	case slices.ContainsFunc(f.hosts(), func(p hostInfo) bool { return p.name == l.holder }):
		c.Effect = Stays
	}
	return c
}

// estimateTakeover assumes that the holder of lease l is lost. It records in c whether another instance takes over the
// lease, and how soon.
func (f *failure) estimateTakeover(c *Cost, l *lease) {
	var first time.Duration
	unseen := false // true if a host may run an instance whose settings were not read
	for _, p := range f.hosts() {
		if !p.controlPlane || f.isLost(p.name) {
			continue
		}

		other := f.componentOn(p.name, l.component)
		switch {
		case other == nil:
			unseen = unseen || !f.knowsComponents(p.name)
		case other.state == Down || f.leadsAlone(other):
		case other.hasUnreadConfig():
			unseen = true
		default:
			if at := l.takeover(*other); first == 0 || at < first {
				first = at
			}
		}
	}

	if first == 0 && !unseen {
		c.Effect = Stops
		c.Note = "no other instance runs"
		return
	}

	c.Effect = Pauses
	c.Assumed = first == 0 || f.assumed
	if first == 0 {
		first = l.takeover(component{})
	}
	c.Seconds = seconds(first + f.pause)
}

// backupLeft returns the newest backup that survives the failure, or nil.
func (f *failure) backupLeft() *status.Backup {
	lost := func(s store) bool { return s.lostWithHost() && f.isLost(f.thisHost.name) }
	return f.cluster(slices.DeleteFunc(slices.Clone(f.stores), lost)).Latest(status.Listed)
}

// backupCost returns the effect of the failure on the backups, which depends on whether a current backup survives.
func (f *failure) backupCost() Cost {
	c := Cost{Part: PartBackups, Effect: EffectUnknown}
	if _, missing := f.missing[backups]; missing {
		return c
	}

	left := f.backupLeft()
	if f.isCurrent(left) {
		c.Effect = Stays
		if host := f.daemons.OnlyHost(); host != "" && f.isLost(host) {
			c.Note = "existing backups remain, but no daemon is left to take new ones"
		}
		return c
	}

	for _, s := range f.stores {
		if s.Err != "" {
			c.Note = s.URL + " cannot be read: " + s.Err
			return c
		}
	}

	c.Effect = Stops
	switch {
	case left == nil && f.onVolume():
		c.Effect = EffectUnknown
		c.Note = "all backups are on this host, but their volume may survive the loss of the host"
	case left != nil:
		c.Note = "the newest backup elsewhere is " + status.Age(f.at.Sub(left.Started)) + " old"
	case f.newest(status.Listed) != nil:
		c.Note = "all backups are on this host"
	default:
		c.Note = "there is no backup"
	}
	return c
}

func seconds(d time.Duration) int { return int(math.Ceil(d.Seconds())) }
