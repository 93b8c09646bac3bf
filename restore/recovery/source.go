package recovery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// mode is how the cluster is recovered. The modes are ordered from the worst case to the best.
type mode int

const (
	modeLost    mode = iota // neither data nor a backup was found
	modeBusy                // undecided, because an etcd is still loading or changing its data
	modeRestore             // restore the backup and its change log
	modeSalvage             // salvage the data directories
	modeStart               // start the members, because a majority has intact data
	modeServing             // the cluster already has a quorum
)

// A source is the data from which the cluster is recovered.
type source struct {
	mode mode

	// state describes the newest data. It is empty if no data was found, or an etcd is busy.
	state *State

	// hosts lists the hosts that have the data, newest first. In modeBusy, it lists the busy hosts.
	hosts []*Host
}

// canUseOwnData reports whether a majority of the members has intact data, so that neither a restore nor a salvage is needed.
func (s source) canUseOwnData() bool { return s.mode >= modeStart }

// sourceName returns a short description of the data that a restore reads.
func (v *View) sourceName(s *source) string {
	switch {
	case s.mode == modeSalvage:
		return "what is left on " + names(s.hosts)
	case v.hasFile():
		return v.Backup.ID
	case v.end(s).Revision > v.Backup.Revision:
		return "backup " + v.Backup.ID + " and its changes"
	default:
		return "backup " + v.Backup.ID
	}
}

// source chooses the newest data among the hosts, the salvage and the backup.
func (v *View) source() source {
	s := v.sourceOnHosts()
	if s.mode == modeSalvage && v.Salvage.isOf(s.hosts) {
		s.state = v.Salvage.completeState(*s.state)
		if !v.prefersSalvage() {
			s.mode = modeLost
		}
	}
	if s.mode == modeLost && v.Backup != nil {
		s.mode = modeRestore
		s.state = v.Backup.state()
	}

	// Take kubeadm's settings from the backup if the hosts cannot decrypt them. A new host has no encryption keys yet.
	if s.state.KubeadmUnread && v.kubeadmKeys() != "" {
		s.state = new(*s.state)
		s.state.KubeadmServers = v.Backup.Content.KubeadmServers
		s.state.KubeadmUnread = v.Backup.Content.KubeadmUnread
	}

	if s.mode != modeServing {
		s.state = v.withAttributes(*s.state)
	}
	return s
}

// withAttributes fills in missing member names and client URLs from the hosts' reports. Early releases of etcd 3.5 do
// not store them in the db. If a voter's name is still unknown, its host name is used, as kubeadm does.
func (v *View) withAttributes(s State) *State {
	s.Members = slices.Clone(s.Members)
	for i := range s.Members {
		m := &s.Members[i]
		if m.Name != "" && len(m.ClientURLs) > 0 {
			continue // the search below would change nothing, and a plan calls this method very often
		}

		own := v.where(func(h *Host) bool { return h.runs(*m) })
		for _, h := range slices.Concat(own, v.Hosts) {
			for _, known := range filter(h.knownMembers(), func(k dbfile.Member) bool { return intersect(k.PeerURLs, m.PeerURLs) }) {
				m.Name = cmp.Or(m.Name, known.Name)
				if len(m.ClientURLs) == 0 {
					m.ClientURLs = known.ClientURLs
				}
			}
		}

		if len(own) > 0 && !m.IsLearner {
			m.Name = cmp.Or(m.Name, strings.ToLower(own[0].Name))
		}
	}
	return &s
}

// sourceOnHosts chooses a source among the hosts only: the serving cluster, or else the data directories with the newest history.
func (v *View) sourceOnHosts() source {
	serving := v.bestServing()
	newest := v.bestData()
	isOutranked := func(s *State) bool { return newest != nil && !newest.sameHistory(s) && newest.outranks(s) }
	if serving != nil && !isOutranked(serving) {
		return source{modeServing, serving, v.where(func(h *Host) bool { return h.votes(serving) })}
	}
	if busy := v.where((*Host).isBusy); len(busy) > 0 {
		return source{modeBusy, new(State), busy}
	}
	if newest == nil {
		return source{modeLost, new(State), nil}
	}

	withData := v.where(func(h *Host) bool { return h.Etcd.Data != nil && h.Etcd.Data.sameHistory(&newest.State) })
	s := source{modeSalvage, new(newest.State), withData}
	slices.SortStableFunc(s.hosts, func(a, b *Host) int { return b.Etcd.Data.Last.Compare(a.Etcd.Data.Last) })
	// Use the most recent member list, even if it comes from damaged data.
	for _, h := range s.hosts {
		if d := h.Etcd.Data; d.memberChanges() > s.state.memberChanges() {
			s.state.Members = d.Members
			s.state.Removed = d.Removed
		}
	}

	sound := filter(s.hosts, func(h *Host) bool { return h.hasSoundData(s.state) })
	// If the backup store has a higher revision than any member's data, the members' disks must have been reverted to an
	// earlier state.
	rolledBack := v.Backup != nil && v.Backup.Cluster == newest.Cluster && v.storeEnd().Revision > newest.Revision+newest.Pending
	if v.canFormQuorum(s.state, sound) && !rolledBack {
		s.mode = modeStart
		s.hosts = sound
	}
	return s
}

// canFormQuorum reports whether a majority of the voters is available. It counts the members on the given hosts. It also
// counts members that are known to be running on hosts to which etcdha cannot log in.
func (v *View) canFormQuorum(s *State, hosts []*Host) bool {
	return len(hosts) > 0 && s.isMajority(func(m dbfile.Member) bool {
		return slices.ContainsFunc(hosts, func(h *Host) bool { return h.Etcd.Data.Member == m.ID }) || v.unreachableOf(m).isUpIn(s)
	})
}

// serving returns the state of every member that is serving.
func (v *View) serving() (all []*State) {
	for _, h := range v.Hosts {
		all = append(all, h.Etcd.Serving)
	}
	for _, u := range v.Unreachable {
		all = append(all, u.serving)
	}
	return filter(all, func(s *State) bool { return s != nil })
}

// bestServing returns the serving cluster that is the best source, or nil.
func (v *View) bestServing() (best *State) {
	for _, s := range v.serving() {
		// Check that the quorum is real. A member that bootstrapped on an empty disk votes under its old ID, but must not count,
		// because it lacks the data.
		hasRealQuorum := s.isMajority(func(m dbfile.Member) bool { h := v.hostOf(m); return h == nil || !h.hasLostData(s) })
		isCurrent := v.Backup == nil || !s.beganAfter(v.Backup)
		isCandidate := hasRealQuorum && isCurrent && v.canBeSource(s)
		if isCandidate && (best == nil || s.outranks(best)) {
			best = s
		}
	}
	return best
}

// bestData returns the data directory that is the best source, or nil.
func (v *View) bestData() (best *Data) {
	for _, h := range v.Hosts {
		d := h.Etcd.Data
		if d == nil || d.Busy || !v.canBeSource(&d.State) {
			continue
		}

		// For a running member, also check the revision that it serves. Its files give only an upper bound for the revision.
		servesLess := v.Backup != nil && h.Etcd.Serving != nil && h.Etcd.Serving.beganAfter(v.Backup)
		isOlder := servesLess || v.Backup != nil && d.isOlderThan(v.Backup)
		if !isOlder && (best == nil || d.isBetterThan(best)) {
			best = d
		}
	}
	return best
}

// isBetterThan reports whether d is a better source for a recovery than the other data directory.
func (d *Data) isBetterThan(other *Data) bool {
	switch {
	case !d.sameHistory(&other.State):
		return d.outranks(&other.State)
	case d.isSound() != other.isSound():
		return d.isSound()
	case (len(d.Members) == 0) != (len(other.Members) == 0):
		return len(d.Members) > 0
	}
	return d.Last.Compare(other.Last) > 0
}

// canBeSource reports whether a recovery may use the data of cluster s.
//
// An empty cluster qualifies only if the backup comes from that same cluster, and is empty too. A cluster that the user has
// named in --replace is ruled out in any of these cases: it is behind the backup, the user has given a snapshot file, or
// another cluster is serving.
func (v *View) canBeSource(s *State) bool {
	isOutdated := v.hasFile() || v.Backup != nil && s.beganAfter(v.Backup)
	if isOutdated && v.replaces(s) {
		return false
	}

	if s.Empty {
		return v.Backup != nil && v.Backup.state().sameHistory(s)
	}
	return !v.replaces(s) || !slices.ContainsFunc(v.serving(), func(other *State) bool { return !other.Empty && !v.replaces(other) })
}

// replaces reports whether --replace names the cluster.
func (v *View) replaces(s *State) bool { return slices.Contains(v.Replace, s.Fingerprint()) }
