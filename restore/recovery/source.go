package recovery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// way is how the cluster comes back.
type way int

const (
	lost     way = iota // neither data nor a backup are known
	unclear             // an etcd is busy with its data
	restores            // from the backup and its log
	salvages            // from the data directories
	starts              // a majority has sound data
	serves              // it has a quorum
)

// source is where the cluster comes back from.
type source struct {
	way   way
	state *State  // of the newest data; empty if they are lost or unclear
	hosts []*Host // that have its data, the newest first; unclear: the busy ones
}

// sourceName says in a few words what a restore reads.
func (v *View) sourceName(s *source) string {
	switch {
	case s.way == salvages:
		return "what is left on " + names(s.hosts)
	case v.hasFile():
		return v.Backup.ID
	case v.end(s).Revision > v.Backup.Revision:
		return "backup " + v.Backup.ID + " and its changes"
	default:
		return "backup " + v.Backup.ID
	}
}

// source finds the newest data.
func (v *View) source() source {
	s := v.sourceOnHosts()
	if s.way == salvages && v.Salvage.isOf(s.hosts) {
		s.state = v.Salvage.completed(*s.state)
		if !v.prefersSalvage() {
			s.way = lost
		}
	}
	if s.way == lost && v.Backup != nil {
		s.way, s.state = restores, v.Backup.state()
	}
	if s.state.KubeadmUnread && v.kubeadmKeys() != "" { // a new host does not know its keys yet
		s.state = new(*s.state)
		s.state.KubeadmServers, s.state.KubeadmUnread = v.Backup.Content.KubeadmServers, v.Backup.Content.KubeadmUnread
	}
	if s.way != serves {
		s.state = v.withAttributes(*s.state)
	}
	return s
}

// withAttributes adds the names and client URLs that the db of an early etcd 3.5 lacks, as far as the hosts know them.
// A voter whose host has lost its settings is named after that host, as by kubeadm.
func (v *View) withAttributes(s State) *State {
	s.Members = slices.Clone(s.Members)
	for i := range s.Members {
		m := &s.Members[i]
		if m.Name != "" && len(m.ClientURLs) > 0 {
			continue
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

// sourceOnHosts finds the cluster that serves, or else the directories of the newest history.
func (v *View) sourceOnHosts() source {
	serving, newest := v.bestServing(), v.bestData()
	if serving != nil && (newest == nil || newest.sameHistory(serving) || !newest.outranks(serving)) {
		return source{serves, serving, v.where(func(h *Host) bool { return h.votes(serving) })}
	}
	if busy := v.where((*Host).isBusy); len(busy) > 0 {
		return source{unclear, new(State), busy}
	}
	if newest == nil {
		return source{lost, new(State), nil}
	}
	s := source{salvages, new(newest.State), v.where(func(h *Host) bool { return h.Etcd.Data != nil && h.Etcd.Data.sameHistory(&newest.State) })}
	slices.SortStableFunc(s.hosts, func(a, b *Host) int { return b.Etcd.Data.Last.Compare(a.Etcd.Data.Last) })
	for _, h := range s.hosts { // damaged data can know of a later change
		if d := h.Etcd.Data; d.changes() > s.state.changes() {
			s.state.Members, s.state.Removed = d.Members, d.Removed
		}
	}
	sound := filter(s.hosts, func(h *Host) bool { return h.hasSoundData(s.state) })
	// The log in the store is ahead of a majority if their disks were rolled back.
	rolledBack := v.Backup != nil && v.Backup.Cluster == newest.Cluster && v.storeEnd().Revision > newest.Revision+newest.Pending
	if v.canFormQuorum(s.state, sound) && !rolledBack {
		s.way, s.hosts = starts, sound
	}
	return s
}

// canFormQuorum reports whether some hosts are a majority, with the members that run on unreachable hosts.
func (v *View) canFormQuorum(s *State, hosts []*Host) bool {
	return len(hosts) > 0 && s.isMajority(func(m dbfile.Member) bool {
		return slices.ContainsFunc(hosts, func(h *Host) bool { return h.Etcd.Data.Member == m.ID }) || v.unreachableOf(m).isUpIn(s)
	})
}

// serving returns what each member serves.
func (v *View) serving() (all []*State) {
	for _, h := range v.Hosts {
		all = append(all, h.Etcd.Serving)
	}
	for _, u := range v.Unreachable {
		all = append(all, u.serving)
	}
	return filter(all, func(s *State) bool { return s != nil })
}

func (v *View) bestServing() (best *State) {
	for _, s := range v.serving() {
		// Members that have bootstrapped on empty disks vote under their old ids.
		isTrue := s.isMajority(func(m dbfile.Member) bool { h := v.hostOf(m); return h == nil || !h.hasLostData(s) })
		isCurrent := v.Backup == nil || !s.beganAfter(v.Backup)
		if isTrue && isCurrent && v.canWin(s) && (best == nil || s.outranks(best)) {
			best = s
		}
	}
	return best
}

func (v *View) bestData() (best *Data) {
	for _, h := range v.Hosts {
		d := h.Etcd.Data
		if d == nil || d.Busy || !v.canWin(&d.State) {
			continue
		}
		// The files of a running member show only an upper limit of its revision.
		servesLess := v.Backup != nil && h.Etcd.Serving != nil && h.Etcd.Serving.beganAfter(v.Backup)
		isOlder := servesLess || v.Backup != nil && d.isOlderThan(v.Backup)
		if !isOlder && (best == nil || d.isBetterThan(best)) {
			best = d
		}
	}
	return best
}

// isBetterThan reports whether data are of a better history, or describe the same one better.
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

// canWin reports whether a cluster may be the source. An empty one may only if its own backup shows that it never had more. One that the user
// replaces may not while another one serves, beside a snapshot file, or if it is behind the backup.
func (v *View) canWin(s *State) bool {
	isOutdated := v.hasFile() || v.Backup != nil && s.beganAfter(v.Backup)
	if isOutdated && v.replaces(s) {
		return false
	}
	if s.Empty {
		return v.Backup != nil && v.Backup.state().sameHistory(s)
	}
	return !v.replaces(s) || !slices.ContainsFunc(v.serving(), func(other *State) bool { return !other.Empty && !v.replaces(other) })
}

func (v *View) replaces(s *State) bool { return slices.Contains(v.Replace, s.Fingerprint()) }
