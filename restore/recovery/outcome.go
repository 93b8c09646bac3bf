package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// LeftOut returns an error for each host that should be serving but is not. Call it only when no step is left.
func (v *View) LeftOut() (all []error) {
	s := v.source()
	for _, h := range v.Hosts {
		switch {
		case v.shouldVote(h, &s) && !h.votes(s.state):
			all = append(all, v.joinObstacle(h, &s))
		case h.APIServer.File != "" && !h.APIServer.Ready:
			all = append(all, v.obstacle(h, nil))
		}
	}

	for _, m := range v.Target {
		u := v.unreachableOf(dbfile.Member{PeerURLs: m.PeerURLs})
		if u != nil && len(v.done) == 0 && !v.isDeclaredGone(u) {
			all = append(all, fail.WithHint(fmt.Errorf("cannot log in to %s at %s", m.Name, u.Addresses[0]),
				"check its address in the file of --target, or start the host; then repeat the command"))
		}
	}

	return filter(all, func(err error) bool { return err != nil })
}

// A Task is a follow-up action that the operator must take after the recovery.
type Task struct {
	Why        string
	Command    advice.Command
	NeedsStore bool
}

// Tasks returns the follow-up actions for the operator. Call it only when no step is left.
func (v *View) Tasks() (all []Task) {
	s := v.source()
	all = append(v.rollbackTasks(), v.missingTasks(&s)...)

	for _, m := range v.roster(&s).Members {
		if m.IsLearner && !lists(s.state.Members, m) {
			m.Name = cmp.Or(m.Name, first(addressesOf(m)))
			all = append(all, Task{Why: m.Name + " was a learner. To add it again, with an empty data directory",
				Command: advice.ByHand.Line(advice.Change{Verb: "add", Names: []string{m.Name}, PeerURLs: m.PeerURLs}) + " --learner"})
		}
	}

	if dropped := v.where(func(h *Host) bool { return v.wasDropped(h, &s) }); len(dropped) > 0 && len(s.state.Members) == 1 {
		all = append(all, Task{"The cluster has only one member, and no longer lists " + names(dropped) + ". To add them again",
			advice.Command("etcdha recover" + HostsFlag(slices.Concat(s.hosts, dropped))), true})
	}
	for _, h := range v.where(func(h *Host) bool { return v.wasDropped(h, &s) && len(s.state.Members) > 1 }) {
		all = append(all, h.cleanUp(&s))
	}

	for _, h := range filter(s.hosts, (*Host).lacksFiles) {
		all = append(all, Task{
			Why: "etcd on " + h.Name + " is serving requests, but its files are not in " + h.Etcd.DataDir + ". " +
				"Wait until etcd has exited, then run",
			Command: advice.Command("etcdha recover")})
	}

	for _, h := range v.where(func(h *Host) bool { return v.isBare(h) && h.Named }) {
		join := advice.Command("kubeadm join --control-plane ...")
		if s.hasNodes() {
			join = advice.Nodes.Add(h.Destination)
		}
		all = append(all, Task{Why: h.Name + " is not a control-plane node. To add it to the control plane (see docs/control-plane-nodes.md)",
			Command: join})
	}

	if v.lacksBackup(&s) {
		all = append(all, Task{"No backup of the restored cluster was taken. Take one", v.saveByHand(), true})
	}
	return all
}

// setUp describes the host for the advice on membership changes.
func (h *Host) setUp() advice.Host {
	return advice.Host{
		HasKubelet:  h.Kubeadm.Kubelet,
		HasEtcdUnit: h.Etcd.Service == membership.RenderSystemd,
		UsesOwnEtcd: h.APIServer.Stacked,
	}
}

// hasNodes reports whether the members are added and removed with their control-plane nodes.
func (s *source) hasNodes() bool {
	return slices.ContainsFunc(s.hosts, func(h *Host) bool { return h.setUp().IsNode() })
}

// missingTasks returns the tasks for the hosts that were not reached. A voter that the user has given up needs a successor. Any
// other host is expected back, unless --target has taken its place.
func (v *View) missingTasks(s *source) (all []Task) {
	var lost []*Unreachable
	for _, u := range filter(v.missing(s), func(u *Unreachable) bool { return !u.isUpIn(s.state) }) {
		isOn := func(m dbfile.Member) bool { return v.unreachableOf(m) == u }
		hasLeft := v.isGivenUp(u) && !slices.ContainsFunc(s.state.Members, isOn)

		switch {
		case hasLeft && slices.ContainsFunc(v.wantedVoters(s), isOn):
			lost = append(lost, u)
		case hasLeft && len(v.Target) > 0:
		default:
			hosts := text.Quote(cmp.Or(first(s.hosts), v.Hosts[0]).Destination + "," + u.Addresses[0])
			all = append(all, Task{"When " + u.Label() + " is back", advice.Command("etcdha recover --hosts " + hosts), true})
		}
	}
	return slices.Concat(all, s.successorTasks(lost), v.apiServerTasks(s, lost))
}

// wantedVoters returns the voters that the cluster should have: those in --target, or else those from before the recovery.
func (v *View) wantedVoters(s *source) (voters []dbfile.Member) {
	if len(v.Target) == 0 {
		return dbfile.Voters(v.roster(s).Members)
	}

	for _, m := range v.Target {
		if !m.Learner {
			voters = append(voters, dbfile.Member{Name: m.Name, PeerURLs: m.PeerURLs})
		}
	}
	return voters
}

// successorTasks returns the task that puts new hosts in the place of lost voters.
func (s *source) successorTasks(lost []*Unreachable) []Task {
	if len(lost) == 0 {
		return nil
	}

	page := "docs/membership.md"
	if s.hasNodes() {
		page = "docs/control-plane-nodes.md#add-two-nodes"
	}
	voters := len(s.state.voters())

	return []Task{{
		Why: fmt.Sprintf("The cluster has only %d of its %d voters. To use a lost host again, see docs/recover.md#consent.\n"+
			"To replace %s, prepare %s (%s), and run on a host of the cluster",
			voters, voters+len(lost), labels(lost), english.Plural(len(lost), "new host", ""), page),
		Command: advice.OfHost(s.hasNodes()).AddNew(len(lost)),
	}}
}

// apiServerTasks returns the task for the kube-apiservers that ran on the hosts of lost voters.
func (v *View) apiServerTasks(s *source, lost []*Unreachable) []Task {
	lost = filter(lost, func(u *Unreachable) bool { return s.hasNodes() || intersect(u.Addresses, v.knownAPIServers()) })
	if len(lost) == 0 {
		return nil
	}

	why := "In the load balancer, replace " + labels(lost) + " with the new hosts. If it is haproxy, this prints its configuration"
	if !s.hasNodes() {
		why = "kube-apiserver also ran on " + labels(lost) + ". Set it up on the new hosts, with the installer of your cluster.\n" + why
	}
	return []Task{{Why: why, Command: advice.Command("etcdha loadbalancer --render haproxy")}}
}

func labels(hosts []*Unreachable) string {
	var all []string
	for _, u := range hosts {
		all = append(all, u.Label())
	}
	return strings.Join(all, ", ")
}

// cleanUp returns the task for a host whose member was removed.
func (h *Host) cleanUp(s *source) Task {
	own, _ := h.memberIn(h.Etcd.Data.Members)
	isCurrent := func(address string) bool { return slices.Contains(h.Addresses, address) }
	removed := advice.RemovedHost{Host: h.setUp(), Addresses: filter(slices.Concat(addressesOf(own), h.Aliases, h.Addresses), isCurrent)}

	var taken []string
	for _, m := range s.state.Members {
		taken = slices.Concat(taken, []string{m.Name}, etcdclient.Hosts(m.PeerURLs...), etcdclient.Hosts(m.ClientURLs...))
	}
	for _, other := range s.hosts {
		if other != h {
			taken = append(taken, other.Addresses...)
		}
	}

	line := removed.CleanUp(taken)
	if line == "" {
		return Task{Why: h.Name + " has left the cluster. To stop its etcd for good, run on that host", Command: installer.Stop}
	}
	return Task{Why: h.Name + " has left the cluster. To clean it up, run on a host of the cluster", Command: line}
}

// saveByHand returns a backup command for the operator, with the flags needed to match the encryption, signing and host
// files of the old backups.
func (v *View) saveByHand() advice.Command {
	if v.hasFile() {
		return advice.Command("etcdha snapshot save FILE")
	}
	if v.Backup == nil && v.StoresAreImplied {
		return advice.Command("etcdha snapshot save")
	}
	if v.Backup == nil {
		return advice.Command("etcdha snapshot save --store URL")
	}

	var flags string
	if v.needsEncryption() && !v.ConfigEncrypts {
		flags += " --encrypt-to KEY"
	}
	if !v.ConfigEncrypts {
		for _, name := range v.WithFiles {
			flags += " --with-files " + text.Quote(name)
		}
	}
	if v.LacksSignKey {
		flags += " --sign-key FILE"
	}
	return advice.Command("etcdha snapshot save" + flags)
}

// Loss returns the moment after which the restore may have lost writes, or nil if no writes were lost. This includes a
// restore by an earlier, interrupted run.
func (v *View) Loss() *Moment {
	if s := v.source(); v.hasRestored(&s) {
		return v.roster(&s).Loss
	}
	return nil
}

// hasRestored reports whether this run or an earlier, interrupted run has restored the cluster.
func (v *View) hasRestored(s *source) bool {
	return v.roster(s).Cluster != s.state.Cluster || v.hasDone(Restore)
}

// hasRestoredBackup reports whether the cluster was restored to the revision at which v.Backup and its change log end.
// That is not certain if an earlier, interrupted run did the restore. That run may have used a different --at, or may have
// taken a newer backup afterward.
func (v *View) hasRestoredBackup() bool {
	loss := v.Loss()
	return loss != nil && v.Backup != nil && loss.Revision == v.storeEnd().Revision
}

// HasSaved reports whether this run has taken a backup of the recovered cluster.
func (v *View) HasSaved() bool { return v.hasDone(Save) }

// ProvesRecovery reports whether this run has shown what a dry run on a healthy cluster checks: the hosts can fetch and decrypt
// a backup from the store. The cluster must have been restored, and must have passed the comparison with that backup.
// Call it only when no step is left.
func (v *View) ProvesRecovery() bool {
	if !v.hasDone(Compare) || v.Backup == nil || v.hasFile() {
		return false
	}

	wasRead := v.Backup.Opens && v.Backup.Content != nil && v.Backup.ContentErr == nil // a salvage works without the backup's key
	return wasRead && len(v.Readers()) > 0 && len(v.LeftOut()) == 0
}

// OldData returns the directories that were set aside, as HOST:PATH.
func (v *View) OldData() (all []string) {
	for _, h := range v.Hosts {
		for _, dir := range h.Etcd.OldData {
			all = append(all, h.Name+":"+dir)
		}
	}
	return all
}
