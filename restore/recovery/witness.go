package recovery

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Witnesses say whether a cluster still serves on hosts that cannot be reached.
type Witnesses struct {
	Stored int64 `json:"stored"` // the revision at which the stores end; 0: not known
	Grows  bool  `json:"grows"`  // the cluster has written to them during the question
	Served int64 `json:"served"` // the revision that the Kubernetes API has served; 0: it does not answer
}

// NeedsWitnesses reports whether a restore would give up hosts that can be a quorum by themselves.
func (v *View) NeedsWitnesses() bool {
	s := v.source()
	isRestore := s.way == restores || s.way == salvages
	return isRestore && s.state.isMajority(func(m dbfile.Member) bool { return v.unreachableOf(m) != nil })
}

// checkNotAlive refuses to make a second cluster. --gone does not change that.
func (v *View) checkNotAlive(s *source) error {
	w, evidence := v.Witnesses, ""
	if w == nil || !v.NeedsWitnesses() {
		return nil
	}
	isOfSeen := slices.ContainsFunc(v.serving(), func(other *State) bool { return other.Revision >= s.state.Revision })
	switch {
	case isOfSeen:
		return nil
	case w.Grows:
		evidence = "it is still writing to the store"
	case w.Served > 0 && w.Served >= s.state.Revision:
		evidence = "the Kubernetes API is still serving its data"
	default:
		return nil
	}
	var others []string
	for _, u := range v.missing(s) {
		others = append(others, u.Label())
	}
	hint := "repair the network between " + names(v.Hosts) + " and " + strings.Join(others, ", ") + "; the members then catch up"
	if len(v.Target) > 0 {
		hint = "for a drill on isolated hosts, use a copy of the backup in another store: etcdha snapshot copy latest --to URL"
	}
	return fail.WithHint(fail.Unsafef("the cluster is alive: %s. A restore on %s would make a second cluster", evidence, names(v.Hosts)),
		"%s\nto give up the other hosts anyway, first turn them off", hint)
}

// checkLogins refuses to give up a host whose sshd answers, unless the user has named it: another machine may have its address.
func (v *View) checkLogins(s *source) (err error) {
	for _, u := range v.missing(s) {
		if u.Refuses && !v.isDeclaredGone(u) {
			err = errors.Join(err, fail.WithHint(fail.Unsafef("%s is running and may have newer data, but the login fails: %v", u.Label(), u.Err),
				"%s\nif another machine has that address now, see docs/recover.md#consent", fail.Hint(u.Err)))
		}
	}
	return err
}
