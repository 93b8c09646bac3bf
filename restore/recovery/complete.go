package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// complete returns the next step for a cluster that already has a quorum. It first brings back the Kubernetes API, then
// the other members, and then their kube-apiservers.
func (v *View) complete(s *source) (*Step, error) {
	if h := first(s.hosts); h != nil && h.Etcd.Alarm != "" {
		return nil, fail.WithHint(fail.Unsafef("the cluster has its data and a quorum, but a %s alarm is blocking writes", h.Etcd.Alarm),
			"to see how to clear the alarm: %s", advice.MemberStatus)
	}
	if bare := filter(s.hosts, (*Host).lacksFiles); 2*len(bare) >= len(s.state.voters()) {
		return nil, fail.WithHint(fail.Unsafef(
			"etcd on %s is serving requests, but its files are not in %s. If the files were deleted, etcd will exit within 30 seconds",
			names(bare), bare[0].Etcd.DataDir),
			"save the data immediately on that host: %s", advice.Command("ETCDHA_STORE= etcdha snapshot save FILE"))
	}

	if step := v.stabilize(s); step != nil {
		return step, nil
	}
	for _, next := range []func(*source) (*Step, error){v.certify, v.startEvents, v.setUpAPIServers} {
		if step, err := next(s); step != nil || err != nil {
			return step, err
		}
	}

	// While no kube-apiserver is running, starting a kube-apiserver has priority over bringing back etcd members. Once one
	// is running, the etcd members have priority.
	early := v.startAPIServers(s)
	late := cmp.Or(v.resume(s), v.join(s))
	if slices.ContainsFunc(v.apiServers(s), func(h *Host) bool { return h.APIServer.Runs }) {
		early, late = late, early
	}
	return cmp.Or(early, late, v.finishNodes(s), v.finishStore(s)), nil
}

// stabilize returns the next of two kinds of steps, or nil. One kind keeps the cluster's voters running. The other kind
// stops an etcd or kube-apiserver that could serve a different cluster.
func (v *View) stabilize(s *source) *Step {
	stray := v.where(func(h *Host) bool { return h.hasLostData(s.state) && !h.isLearner(s.state) })
	moved := filter(stray, func(h *Host) bool {
		isDue := h.hasMoved && !h.APIServer.Ready && !v.hasDone(Readdress)
		return isDue && h.prepareErr() == nil
	})
	busy := v.where(func(h *Host) bool { return h.isBusy() && v.obstacle(h, s.hosts) == nil })

	return cmp.Or(
		// Readdress comes before Renew. Readdress installs certificates that were signed for the current private keys, and Renew
		// replaces those keys.
		stop(moved), v.readdress(moved),
		newStep(Renew, v.where((*Host).canRenew), renew),
		newStep(AwaitEtcd, busy, nil), // wait instead of stopping it: a busy etcd may just be a slow voter
		newStep(StartEtcd, filter(s.hosts, func(h *Host) bool { return h.Etcd.Aside }), startEtcd),
		newStep(StopAPIServer, filter(stray, func(h *Host) bool { return h.APIServer.Stacked && h.APIServer.Enabled }), stopAPIServer),
		newStep(StopEtcd, filter(stray, func(h *Host) bool { return h.Etcd.Enabled }), stopEtcd),
	)
}

// lacksFiles reports whether the data directory has no member files. A running etcd notices the loss only when it next
// purges old files.
func (h *Host) lacksFiles() bool { return h.Etcd.Data == nil && h.Etcd.PathErr == nil }

// isLearner reports whether s lists the host's member as a learner, and the host's data directory belongs to that learner.
// The learner may not have received the cluster's data yet.
func (h *Host) isLearner(s *State) bool {
	m, _ := h.memberIn(s.Members)
	ownsData := h.Etcd.Data != nil && h.Etcd.Data.Member == m.ID
	return m.IsLearner && ownsData && h.Etcd.Data.isSound()
}

// apiServers returns the hosts whose kube-apiserver can use the cluster.
func (v *View) apiServers(s *source) []*Host {
	return v.where(func(h *Host) bool {
		hasEtcd := !h.APIServer.Stacked || h.votes(s.state)
		isSetUp := h.APIServer.File != "" && hasEtcd
		return isSetUp && (h.APIServer.Ready || v.obstacle(h, nil) == nil)
	})
}

func (v *View) startAPIServers(s *source) *Step {
	stopped := filter(v.apiServers(s), func(h *Host) bool { return !h.APIServer.Runs || h.APIServer.Aside })
	return newStep(StartAPIServer, stopped, func(h *Host) []remote.Command { return v.startAPIServer(s, h) })
}

// eventsResource is the resource name for events in --etcd-servers-overrides.
const eventsResource = "/events"

// startEvents handles a second etcd cluster in which kube-apiserver stores only Kubernetes events. If that cluster is down
// and so keeps kube-apiserver from starting, startEvents returns the step that starts the cluster. The events cluster has
// no backup, because events expire within an hour.
func (v *View) startEvents(*source) (*Step, error) {
	members := v.where(func(h *Host) bool { return h.Events != nil })
	voters := 0
	for _, h := range v.Hosts {
		for resource, servers := range h.APIServer.DownOverrides {
			voters = len(servers)
			if resource != eventsResource || len(members) == 0 {
				return nil, fail.WithHint(fmt.Errorf("kube-apiserver on %s stores %s in a separate etcd, which is unavailable: %s",
					h.Name, resource, strings.Join(servers, ", ")),
					"start that etcd, or remove it from --etcd-servers-overrides")
			}
		}
	}

	if voters == 0 || v.hasDone(StartEvents) || v.hasDone(ClearEvents) {
		return nil, nil
	}

	withData := filter(members, func(h *Host) bool { return h.Events.HasData })
	if mayHaveData := len(withData) + len(filter(v.Unreachable, (*Unreachable).runsEtcd)); 2*mayHaveData > max(voters, len(members)) {
		return newStep(StartEvents, filter(withData, func(h *Host) bool { return !h.Events.Runs }), always(etcdha("host start", "events"))), nil
	}

	// Too few members have data for a quorum, so bootstrap an empty cluster.
	var cluster []string
	for _, h := range members {
		cluster = append(cluster, initialCluster(h.Events.Name, h.Events.PeerURLs))
	}
	clearEvents := etcdha("host clear-events", "--restore-id="+v.RestoreID, "--initial-cluster="+strings.Join(cluster, ","))
	return newStep(ClearEvents, members, always(clearEvents)), nil
}

func (v *View) awaitAPIServers(all []*Host) *Step {
	step := newStep(AwaitAPIServer, filter(all, func(h *Host) bool { return !h.APIServer.Ready }), nil)
	if step != nil && v.hasRestoredBackup() {
		step.lackedKeys = v.keysLackedByHosts(v.Backup.Content)
	}
	return step
}

// finishNodes returns the next step that needs the Kubernetes API, or nil.
func (v *View) finishNodes(s *source) *Step {
	all := v.apiServers(s)
	behind := filter(all, func(h *Host) bool {
		return s.state.isPartlyListedIn(h.APIServer.Servers) || v.kubeadmHasLostServers(s.state, h) || v.isOldURL(h.APIServer.Servers...)
	})

	return cmp.Or(
		v.awaitAPIServers(all),
		newStep(Mark, filter(all, v.isUnmarked), mark),
		newStep(Rotate, filter(all, func(h *Host) bool { return h.Kubeadm.Program && h.Kubeadm.Embedded }), rotate),
		newStep(Rewire, behind[:min(1, len(behind))], always(rewire(s.state))), // restart one kube-apiserver at a time
	)
}

// isPartlyListedIn reports whether the given server list has some of the cluster's voters, but not all. It reports false if the
// list has any other address, such as a load balancer.
func (s *State) isPartlyListedIn(servers []string) bool {
	named := len(filter(s.voters(), func(m dbfile.Member) bool { return intersect(m.ClientURLs, servers) }))
	return named > 0 && named == len(servers) && named < len(s.voters())
}

// finishStore returns the next step that involves the backup store, or nil. One such step takes a new backup of the
// restored cluster. The other compares the restored cluster with the old backup.
func (v *View) finishStore(s *source) *Step {
	on := v.savers(s)
	isComparable := v.hasDone(Restore) || v.hasDone(Save) && v.hasRestoredBackup()

	switch {
	case len(on) == 0, v.hasFile() && v.Salvage != nil:
	case v.lacksBackup(s) && v.canSave(s) && !slices.Contains(v.skipped, Save):
		return newStep(Save, append(on[:1:1], v.withOwnStore(s)...), v.save)
	case isComparable && !v.hasDone(Compare) && !slices.Contains(v.skipped, Compare):
		return newStep(Compare, on[:1], v.compare)
	}
	return nil
}

// savers returns the hosts that reach both the cluster and the store.
func (v *View) savers(s *source) []*Host {
	return filter(v.Readers(), func(h *Host) bool { return h.votes(s.state) || slices.Contains(v.apiServers(s), h) })
}

// withOwnStore returns the voters that run the service and have a separate store. Each should get a backup of the restored
// cluster, because it may become the active host. A store counts as separate if its newest backup differs from v.Backup.
func (v *View) withOwnStore(s *source) []*Host {
	return v.where(func(h *Host) bool {
		hasOther := h.Backup != nil && h.Backup.ID != v.Backup.ID && len(h.Backup.Failed) == 0
		return hasOther && h.Service == ServiceRuns && h.votes(s.state)
	})
}

// lacksBackup reports whether the cluster was restored after its newest backup.
func (v *View) lacksBackup(s *source) bool {
	if v.Backup == nil || v.hasFile() {
		return v.hasDone(Restore)
	}
	return v.Backup.Cluster != s.state.Cluster && !v.hasDone(Save)
}

// canSave reports whether the recovery may take a new backup. The cluster must continue the history of the old backups,
// and the keys to encrypt and sign must be available.
func (v *View) canSave(s *source) bool {
	b := v.Backup
	if b.IsFile {
		return false
	}
	continues := v.roster(s).Cluster == b.Cluster || s.state.sameInstallation(b.state()) && s.state.Revision >= b.Revision
	return (continues || v.RolledBack() != nil) && !v.lacksSaveKey()
}

func (v *View) lacksSaveKey() bool {
	lacksRecipients := v.needsEncryption() && !v.CanEncrypt
	return v.LacksKey || v.LacksSignKey || lacksRecipients
}

// needsEncryption reports whether a new backup must be encrypted.
func (v *View) needsEncryption() bool { return len(v.Backup.Keys) > 0 || v.StoresRefusePlain }
