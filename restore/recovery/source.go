package recovery

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/salvage"
)

// View is what all hosts show, and what only people know.
type View struct {
	Hosts  []*Host
	Silent []Silent
	Backup *Backup // the newest one; nil: none is known

	Gone      []string  // hosts that will never start again, by name or address
	LoseAfter time.Time // writes after it may be lost; zero: none
	Revision  int64     // up to which the log of the backup is restored; 0: its end
	Encrypts  bool      // there are keys to encrypt a new backup to

	Target   []membership.TargetMember // the members that the cluster will have; none: those that it had
	NotAgain []uint64                  // clusters whose members run, and have not found a quorum in time
}

// Silent is a host that cannot be looked at.
type Silent struct {
	Neighbour
	Why string
}

// way is how the cluster comes back.
type way int

const (
	lost     way = iota // there are neither data nor a backup
	unclear             // etcd works on data that could not be read just now
	restores            // from the backup and its log
	salvages            // from the data of a minority
	starts              // a majority has its data
	serves              // it does
)

// source is where the cluster comes back from.
type source struct {
	way  way
	from *Host   // salvages, serves: it has the data; restores: it has older ones, or nil
	at   *State  // of the newest data; nil: restores
	last *Data   // salvages
	kept bool    // salvages: the data were set aside already
	with []*Host // starts: the members that have their data; unclear: those that work
}

// source finds the newest data. Those that are older, or of another history, do not count.
func (v *View) source() source {
	var s source
	for _, h := range v.Hosts {
		if is := h.Etcd.Serves; is != nil && !is.lacks(v.Backup) && (s.at == nil || newer(is, s.at)) {
			s = source{way: serves, from: h, at: is}
		}
	}
	if busy := v.where((*Host).isBusy); s.way != serves && len(busy) > 0 {
		return source{way: unclear, with: busy}
	}
	s = v.newest(s, func(d *Data) bool { return d.Damage == "" })
	if s.way == salvages && !s.kept && !slices.Contains(v.NotAgain, s.at.Cluster) {
		s.with = v.where(func(h *Host) bool { return h.Etcd.has(s.at) && h.Etcd.Data.Damage == "" })
		if 2*len(s.with) > len(s.at.voters()) {
			s.way = starts
		}
	}
	if s.way == lost || s.way == salvages {
		s = v.newest(s, (*Data).isSalvageable)
	}
	if s.way == lost && v.Backup != nil {
		s.way = restores
	}
	if s.way == salvages && v.logIsAhead(s.last) { // a majority has every acknowledged write, and a minority may not
		return source{way: restores, from: s.from}
	}
	return s
}

// newest returns the newest usable data as a source, or s if that is newer.
func (v *View) newest(s source, usable func(*Data) bool) source {
	for _, h := range v.Hosts {
		for i, d := range []*Data{h.Etcd.Data, h.Etcd.Kept} {
			counts := d != nil && usable(d) && d.Revision > 0 && !d.lacks(v.Backup)
			if counts && (s.at == nil || d.newerThan(&s)) {
				s = source{way: salvages, from: h, at: &d.State, last: d, kept: i == 1}
			}
		}
	}
	return s
}

// isSalvageable reports whether damaged data give an exact state, and the time of any loss is known.
func (d *Data) isSalvageable() bool {
	return d.Damage != "" && (d.Verdict == salvage.Complete || d.Verdict == salvage.Prefix && !d.Written.IsZero())
}

// newer reports whether one cluster is to be kept rather than another one.
func newer(a, b *State) bool {
	if a.isYounger(b) || b.isYounger(a) {
		return b.isYounger(a)
	}
	return a.Revision > b.Revision
}

// newerThan reports whether the data are newer than the source that was found before. Data of the cluster that serves are not: it has gone on.
func (d *Data) newerThan(s *source) bool {
	switch {
	case s.way == serves && d.sameHistory(s.at):
		return false
	case s.last != nil && d.sameHistory(s.at):
		return d.Last.Compare(s.last.Last) > 0
	}
	return newer(&d.State, s.at)
}

func (h *Host) isBusy() bool { return h.Etcd.Data != nil && h.Etcd.Data.Busy }

// has reports whether the data directory has the data of a voter of this cluster.
func (e *Etcd) has(s *State) bool {
	return e.Data != nil && e.Data.sameHistory(s) && slices.Contains(s.voters(), e.Data.Member)
}

// votes reports whether the etcd serves as a voter of this cluster.
func (e *Etcd) votes(s *State) bool { return e.Serves != nil && !e.Learner && e.Serves.sameHistory(s) }
