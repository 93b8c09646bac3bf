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

// Evidence returns what shows that a cluster still serves which had reached a revision, or "".
func (w Witnesses) Evidence(revision int64) string {
	switch {
	case w.Grows:
		return "it is still writing to the store"
	case w.Served > 0 && w.Served >= revision:
		return "the Kubernetes API is still serving its data"
	}
	return ""
}

// NeedsWitnesses reports whether a restore would give up hosts that can be a quorum by themselves. Hosts with new addresses
// can be clones of such hosts.
func (v *View) NeedsWitnesses() bool {
	s := v.source()
	isRestore := s.way == restores || s.way == salvages
	return isRestore && s.state.isMajority(func(m dbfile.Member) bool { return v.unreachableOf(m) != nil || v.isOld(m.PeerURLs...) })
}

// checkNotAlive refuses to make a second cluster. --gone does not change that.
func (v *View) checkNotAlive(s *source) error {
	if v.Witnesses == nil || !v.NeedsWitnesses() {
		return nil
	}
	evidence := v.Witnesses.Evidence(s.state.Revision)
	isOfSeen := slices.ContainsFunc(v.serving(), func(other *State) bool { return other.Revision >= s.state.Revision })
	if isOfSeen || evidence == "" {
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
				"repair the login, or name another user with --hosts USER@HOST\n"+
					"if another machine has that address now, see docs/recover.md#consent"))
		}
	}
	return err
}
