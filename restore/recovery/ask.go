package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/salvage"
)

var errNoData = fail.WithHint(errors.New("no host has data of etcd, and no backup is known"),
	"give the store of the backups: --store URL; and all hosts of the control plane: --hosts cp1,cp2,cp3")

// SilentError means that hosts do not answer which could still have newer data, or could come back with the old cluster. Only people know whether they
// are gone for good.
type SilentError struct{ Hosts []Silent }

func (e *SilentError) Error() string {
	var names []string
	for _, s := range e.Hosts {
		names = append(names, fmt.Sprintf("%s (%s)", s.Label(), s.Why))
	}
	return "these hosts may have newer data: " + strings.Join(names, ", ")
}

// LossError means that acknowledged writes may be lost: those after a time.
type LossError struct{ After time.Time }

func (e *LossError) Error() string {
	return "what was written after " + e.After.UTC().Format(time.RFC3339) + " may be lost"
}

// Label returns the name of the member on the host, or its address.
func (n Neighbour) Label() string {
	if n.Member == "" {
		return n.Address
	}
	return n.Member
}

// ask returns an error if the restore depends on what only people know.
func (v *View) ask(s *source) error {
	if unseen := v.unseen(); len(unseen) > 0 {
		return &SilentError{unseen}
	}
	after := v.loss(s)
	if !after.IsZero() && (v.LoseAfter.IsZero() || after.Before(v.LoseAfter)) {
		return &LossError{after}
	}
	return nil
}

// unseen returns the hosts that were not looked at: some do not answer, others are only named in the data. Hosts that are gone for good are
// left out.
func (v *View) unseen() []Silent {
	unseen := slices.DeleteFunc(slices.Clone(v.Silent), func(s Silent) bool {
		return slices.ContainsFunc(v.Hosts, func(h *Host) bool { return h.is(s.Address) })
	})
	add := func(n Neighbour) {
		known := slices.ContainsFunc(v.Hosts, func(h *Host) bool { return h.is(n.Address) }) ||
			slices.ContainsFunc(unseen, func(other Silent) bool { return other.Address == n.Address })
		if !known {
			unseen = append(unseen, Silent{n, "not looked at"})
		}
	}
	for _, h := range v.Hosts {
		for _, n := range h.Others {
			if !n.Setting {
				add(n)
			}
		}
	}
	if v.Backup != nil {
		for _, name := range v.Backup.Members {
			if !slices.ContainsFunc(v.Hosts, func(h *Host) bool { return h.Etcd.Name == name }) && !slices.ContainsFunc(unseen, func(s Silent) bool { return s.Member == name }) {
				unseen = append(unseen, Silent{Neighbour{Address: name, Member: name}, "not found"})
			}
		}
	}
	return slices.DeleteFunc(unseen, func(s Silent) bool { return slices.Contains(v.Gone, s.Address) || slices.Contains(v.Gone, s.Member) })
}

// loss returns the time after which acknowledged writes may be missing in the newest data. It is zero if they are complete. If a majority is left that does
// not start, they are complete only together: etcdha restore salvage takes all directories.
func (v *View) loss(s *source) time.Time {
	if s.way == restores {
		_, complete := v.end()
		return complete
	}
	if s.last == nil {
		return time.Time{}
	}
	left := 0
	for _, h := range v.Hosts {
		for _, d := range []*Data{h.Etcd.Data, h.Etcd.Kept} {
			if d != nil && d.Damage == "" && d.sameHistory(s.at) && slices.Contains(s.at.voters(), d.Member) {
				left++
			}
		}
	}
	isMajority := 2*left > len(s.at.voters()) && !slices.Contains(v.NotAgain, s.at.Cluster)
	if s.last.Verdict == salvage.Complete || isMajority && s.last.Damage == "" {
		return time.Time{}
	}
	return s.last.Written
}
