package recovery

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// This file detects split clusters. Restoring each host separately, or using --force-new-cluster, leaves several
// clusters that share an ID and a history but accept writes independently.

// isApartFrom reports whether two serving members must belong to different raft groups.
func (s *State) isApartFrom(other *State) bool {
	areBothAlone := len(s.voters()) == 1 && len(other.voters()) == 1
	isUnlisted := other.Member != 0 && other.Member != s.Member && !slices.Contains(s.ids(), other.Member)
	return s != other && (areBothAlone || isUnlisted)
}

// haveDiverged reports whether members that share one raft log serve different data. This happens when a member is restored with
// its old ID, and applies the leader's log a second time.
//
// An etcd that does not share that log, for example because it bootstrapped on an empty disk, also serves different data. That is
// not a divergence, so haveDiverged reports false while such an etcd is serving. The recovery first stops that etcd, and then
// compares the members again.
func (v *View) haveDiverged(s *source) bool {
	hasStray := slices.ContainsFunc(v.serving(), func(other *State) bool { return !other.sameHistory(s.state) })
	return !hasStray && slices.ContainsFunc(s.hosts, func(h *Host) bool { return h.Etcd.SeesDivergence })
}

// checkOneGroup returns an error if the cluster has split. The user must choose a part, because each part may have
// writes that the others lack.
func (v *View) checkOneGroup(s *source) error {
	isAhead := func(h *Host) bool {
		return v.wasDropped(h, s) && h.Etcd.Data.isSound() && h.Etcd.Data.Revision > s.state.Revision
	}

	serving := filter(v.serving(), s.state.sameHistory)
	what := ""
	switch {
	case s.mode != modeServing:
		return nil
	case slices.ContainsFunc(serving, func(one *State) bool { return slices.ContainsFunc(serving, one.isApartFrom) }):
		what = "the hosts serve separate clusters with one id, as after a restore on each host by itself"
	case v.haveDiverged(s):
		what = "the members serve different data, as after a restore on only some of them"
	case slices.ContainsFunc(v.Hosts, isAhead):
		what = "the cluster lacks writes that remain on " + names(v.where(isAhead)) + ", as after --force-new-cluster"
	default:
		return nil
	}

	return v.splitError(what, first(v.where(isAhead)))
}

// splitError returns an error that lists each host's data, with the commands that reunite the cluster. The second argument is a
// host that has newer data but is not serving, or nil.
func (v *View) splitError(what string, stopped *Host) error {
	var clusters []string
	for _, h := range v.Hosts {
		if state := h.state(); state != nil {
			what += "\n  " + h.Name + ": " + state.identity()
			clusters = append(clusters, state.Fingerprint())
		}
	}
	for _, u := range filter(v.Unreachable, func(u *Unreachable) bool { return u.serving != nil }) {
		what += "\n  " + u.Label() + ", without a login: " + u.serving.identity()
	}

	slices.Sort(clusters)
	flags := HostsFlag(v.Hosts) + " --replace " + strings.Join(slices.Compact(clusters), ",")
	hint := advice.Hintf("to keep the data of one host that serves, and lose what only the others have, run on that host:\n  %s",
		advice.Command("ETCDHA_STORE= etcdha snapshot save kept.db && etcdha recover kept.db"+flags))
	if stopped != nil {
		salvage := advice.Commandf("etcdha host stop etcd && etcdha restore salvage %s --out kept.db && etcdha recover kept.db%s",
			text.Quote(stopped.Etcd.DataDir), flags)
		hint = advice.Hintf("%s\nto keep the data of %s, and lose what only the others have, run there:\n  %s", hint, stopped.Name, salvage)
	}

	return fail.WithHint(fail.Unsafef("%s", what), "%s\n%s", hint, v.restoreHint(flags))
}

// checkNotForced returns an error if an etcd has --force-new-cluster, because its next start would split the cluster.
func (v *View) checkNotForced() error {
	forced := v.where(func(h *Host) bool { return h.Etcd.ForcedIn != "" })
	etcdHosts := len(v.where(func(h *Host) bool { return h.Etcd.Service != "" })) + len(v.Unreachable)
	if len(forced) == 0 || etcdHosts < 2 {
		return nil
	}

	hint := "remove that setting from these files, or from the files that they name, and repeat the command:"
	for _, h := range forced {
		hint += "\n  " + h.Name + ":" + h.Etcd.ForcedIn
	}
	return fail.WithHint(fail.Unsafef("etcd on %s has --force-new-cluster: its next start would remove all other members", names(forced)),
		"%s", hint)
}

// wasDropped reports whether the host has the data of a voter that the cluster no longer lists. The voter was removed
// either normally, or by --force-new-cluster on another host.
func (v *View) wasDropped(h *Host, s *source) bool {
	d := h.Etcd.Data
	_, isListed := h.memberIn(s.state.Members)
	hasItsData := s.mode != modeRestore && d != nil && d.sameHistory(s.state)
	return hasItsData && !isListed && !h.votes(s.state)
}

// restoreHint returns a hint with the command that restores the backup on all hosts. The hint says which writes are lost.
func (v *View) restoreHint(flags string) advice.Hint {
	const format = "to restore %s, and lose what was written on every host since:\n  %s"
	switch {
	case v.hasFile():
		return advice.Hintf(format, v.Stored(), advice.Command("etcdha recover "+text.Quote(v.Backup.ID)+flags))
	case v.Backup != nil:
		get := etcdha("snapshot get", slices.Insert(v.BackupArgs(), 1, "backup.db")...)
		return advice.Hintf(format, v.Stored(), advice.Commandf("%s && etcdha recover backup.db%s", get, flags))
	}
	return advice.Hintf(format, "a snapshot file", advice.Command("etcdha recover FILE"+flags))
}
