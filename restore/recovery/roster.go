package recovery

import (
	"cmp"
	"maps"
	"slices"

	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/unfinished"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A Roster records the members that a cluster had when its recovery began. The hosts keep the Roster in [RosterFile] until
// the recovery ends. etcd's own member list does not preserve this information: a restored cluster starts with only one
// member, and the former voters rejoin as learners.
type Roster struct {
	Cluster    uint64          `json:"cluster"`
	Members    []dbfile.Member `json:"members"`
	APIServers map[string]bool `json:"apiServers,omitempty"` // see [State.APIServers]
	Loss       *Moment         `json:"loss,omitempty"`       // the [Plan.Loss] that the user approved
	Rollback   *Rollback       `json:"rollback,omitempty"`
	Moves      provision.Moves `json:"moves,omitempty"`

	// Abandoned has the addresses of the hosts in the approved [Plan.Abandoned]. It affects only reports, and never counts as consent.
	Abandoned []string `json:"abandoned,omitempty"`
}

// RosterFile is the path of the JSON file in which a host stores the [Roster].
const RosterFile = unfinished.RosterFile

// roster returns the cluster's members from before the recovery. It merges the [Roster] records on the hosts with the
// member list of s, the data from which the cluster is recovered.
func (v *View) roster(s *source) *Roster {
	r := &Roster{APIServers: make(map[string]bool), Rollback: v.CurrentRollback(), Moves: v.Moves}
	for _, h := range v.Hosts {
		if h.Roster != nil {
			r.add(h.Roster.Cluster, h.Roster.Members, h.Roster.APIServers)
			r.Loss = cmp.Or(r.Loss, h.Roster.Loss)
			r.abandon(h.Roster.Abandoned)
		}
	}

	r.add(s.state.Cluster, v.lastMembers(s), s.state.APIServers)
	if len(r.Members) == 0 { // the member list is damaged
		r.add(0, filter(v.knownMembers(), func(m dbfile.Member) bool { return m.Name != "" }), nil)
	}
	return r
}

func (r *Roster) add(cluster uint64, members []dbfile.Member, apiServers map[string]bool) {
	r.Cluster = cmp.Or(r.Cluster, cluster)
	maps.Copy(r.APIServers, apiServers)

	for _, m := range members {
		m.PeerURLs = r.Moves.ApplyAll(m.PeerURLs)
		m.ClientURLs = r.Moves.ApplyAll(m.ClientURLs)
		if !lists(r.Members, m) {
			r.Members = append(r.Members, m)
		}
	}
}

func (r *Roster) abandon(addresses []string) {
	r.Abandoned = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Abandoned, addresses))))
}

// isOf reports whether the roster was recorded for cluster s. r may be nil.
func (r *Roster) isOf(s *State) bool { return r != nil && r.Cluster == s.Cluster }

// replaces reports whether s is the state of the old cluster, which the recovery or rollback recorded in r is replacing.
func (r *Roster) replaces(s *State) bool {
	return r.isOf(s) || r.Rollback != nil && r.Rollback.From == s.Cluster
}

// shouldVote reports whether the host should run a voter after the recovery. It returns false for a host that ran a
// learner, unless that host replaces the voters. It also returns false for a host whose member was removed, with one exception:
// the user has named the host, and the cluster has only one member left. etcd's --force-new-cluster leaves a cluster in that state.
func (v *View) shouldVote(h *Host, s *source) bool {
	if len(v.Target) > 0 {
		m := v.targetOf(h)
		return m != nil && !m.Learner
	}
	if m, ok := h.memberIn(v.roster(s).Members); ok {
		return (!m.IsLearner || v.replacesVoters(h, s)) && h.Etcd.Name != ""
	}

	if v.hasLeft(h, s) {
		return false
	}
	if d := h.Etcd.Data; d != nil {
		isNamedAgain := h.Named && len(s.state.Members) == 1
		if m, _ := h.memberIn(d.Members); m.IsLearner || v.wasDropped(h, s) && !isNamedAgain {
			return false
		}
	}

	isWanted := h.Etcd.Enabled || h.Named || slices.ContainsFunc(v.mayHaveJoined(s), h.runs)
	return isWanted && h.Etcd.Service != ""
}

// replacesVoters reports whether the learner on a host becomes a voter in this recovery. That happens if the learner has data of the
// cluster, and no host of a voter is reachable. After the restore, the new data already lists it as a voter.
func (v *View) replacesVoters(h *Host, s *source) bool {
	if s.canUseOwnData() {
		m, isListed := h.memberIn(s.state.Members)
		return isListed && !m.IsLearner
	}

	hasData := slices.Contains(s.hosts, h) || h.isLearner(s.state) // a backup may be newer than that data
	isReachableVoter := func(m dbfile.Member) bool { return !m.IsLearner && v.hostOf(m) != nil }
	return hasData && !slices.ContainsFunc(v.roster(s).Members, isReachableVoter)
}

// PromotedLearners returns a line for each learner that the recovery makes a voter.
func (v *View) PromotedLearners() (lines []string) {
	s := v.source()
	for _, h := range v.Hosts {
		m, _ := h.memberIn(s.state.Members)
		if m.IsLearner && v.replacesVoters(h, &s) && v.shouldVote(h, &s) {
			lines = append(lines, h.Name+" is a learner, and becomes a voter. It may lack writes that the voters have acknowledged.")
		}
	}
	return lines
}

// approvedRoster returns the [Roster] to store on the hosts once the user has approved a plan. Besides the members that
// the recovered data lists, the result has the hosts that are to become voters, and unreachable members that may have
// joined later.
func (v *View) approvedRoster() *Roster {
	s := v.source()
	r := v.roster(&s)
	for _, h := range v.where(func(h *Host) bool { return v.shouldVote(h, &s) }) {
		r.add(0, []dbfile.Member{h.member(0)}, nil)
	}
	r.add(0, filter(v.mayHaveJoined(&s), func(m dbfile.Member) bool { return m.Name != "" && v.unreachableOf(m) != nil }), nil)
	return r
}

func (h *Host) member(id uint64) dbfile.Member {
	return dbfile.Member{ID: id, Name: h.Etcd.Name, PeerURLs: h.Etcd.PeerURLs, ClientURLs: h.Etcd.ClientURLs}
}

// knownMembers returns all members that the host's report mentions, from the most reliable source first.
func (h *Host) knownMembers() []dbfile.Member {
	return slices.Concat(cmp.Or(h.state(), new(State)).Members, cmp.Or(h.Roster, new(Roster)).Members, []dbfile.Member{h.member(0)}, h.Hints)
}

// knownMembers returns the members that any host mentions, and the members in the cluster's backup.
func (v *View) knownMembers() (all []dbfile.Member) {
	for _, h := range v.Hosts {
		all = append(all, h.knownMembers()...)
	}
	for _, s := range v.serving() {
		all = append(all, s.Members...)
	}
	if r := v.newerRecord(new(v.source())); r != nil {
		all = append(all, r.Members...)
	}
	return append(all, v.ownBackup().Members...)
}

// ownBackup returns the backup's state if the members in the backup matter for this recovery, and an empty state otherwise. They
// do not matter in three cases: the backup belongs to another cluster, the recovery is a rollback, or the running cluster is
// newer than the snapshot file.
func (v *View) ownBackup() *State {
	keepsHosts := v.Rollback != nil && v.Rollback.From != 0
	if v.Backup == nil || keepsHosts || v.isNewerThanFile() {
		return new(State)
	}
	if v.CheckStore() != nil {
		return new(State)
	}
	return v.Backup.state()
}

// knownAPIServers returns the addresses that have had a kube-apiserver.
func (v *View) knownAPIServers() []string {
	all := make(map[string]bool)
	maps.Copy(all, v.ownBackup().APIServers)
	for _, h := range v.Hosts {
		maps.Copy(all, cmp.Or(h.state(), new(State)).APIServers)
		maps.Copy(all, cmp.Or(h.Roster, new(Roster)).APIServers)
	}
	return slices.Sorted(maps.Keys(all))
}

// Undiscovered returns the addresses of the cluster's hosts that have not been tried yet. It returns nil if the known
// hosts belong to two clusters, to avoid logging in to more hosts of the wrong cluster.
func (v *View) Undiscovered() []string {
	if v.checkHosts() != nil {
		return nil
	}

	all := v.knownAPIServers()
	for _, m := range v.knownMembers() {
		if v.hostOf(m) == nil {
			all = append(all, addressesOf(m)...)
		}
	}

	slices.Sort(all)
	return filter(slices.Compact(all), func(address string) bool {
		return !ipaddress.IsLoopback(address) && v.hostAt(address) == nil && v.unreachableAt(address) == nil
	})
}

// NameAt returns the name of the member at an address, or "".
func (v *View) NameAt(address string) string {
	return first(filter(v.knownMembers(), func(m dbfile.Member) bool { return m.Name != "" && slices.Contains(addressesOf(m), address) })).Name
}

func (v *View) hostAt(address string) *Host {
	return first(v.where(func(h *Host) bool { return h.Is(address) }))
}

// IsGone reports whether --gone names the address, or the member at that address.
func (v *View) IsGone(address string) bool {
	return slices.Contains(v.Gone, address) || slices.ContainsFunc(v.knownMembers(), func(m dbfile.Member) bool {
		return slices.Contains(v.Gone, m.Name) && slices.Contains(addressesOf(m), address)
	})
}
