package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership/quorum"
)

// A member that loses its disk and restarts with its original flags bootstraps its own cluster. The new cluster has the
// same ids as the old cluster, so only their histories distinguish them.

// hasBootstrapped reports whether member a has bootstrapped its own cluster, judging by the answer of member b. It assumes
// so if all of these hold: b's member list contains a, a's member list lacks b, a follows a different leader than b, and a
// has a lower revision than b.
func hasBootstrapped(a, b *answer) bool {
	if a.list == nil || b.list == nil {
		return false
	}
	if !b.list.has(a.id) || a.list.has(b.id) {
		return false
	}

	hasOtherLeader := a.status.Leader != 0 && a.status.Leader != b.status.Leader
	return hasOtherLeader && a.status.Revision < b.status.Revision
}

// excludeBootstrapped removes the answers of members that have bootstrapped a cluster of their own.
func (l *observer) excludeBootstrapped() {
	var members []*answer
	for _, a := range l.answers {
		i := slices.IndexFunc(l.answers, func(b *answer) bool { return hasBootstrapped(a, b) })
		if i < 0 {
			members = append(members, a)
			continue
		}

		l.bootstrapped = append(l.bootstrapped, a)
		l.errs[a.id] = &foreignServerError{a.endpoint, "has bootstrapped a cluster of its own"}
	}

	l.answers = members
}

func (l *observer) isBootstrapped(id quorum.ID) bool {
	return slices.ContainsFunc(l.bootstrapped, func(a *answer) bool { return a.id == id })
}

// describeBootstrapped describes the members that have bootstrapped a cluster of their own, or returns "".
func (l *observer) describeBootstrapped(list *List, earlier revisions) string {
	newest := earlier.highest(l.answers)

	var words []string
	for _, a := range l.bootstrapped {
		words = append(words, fmt.Sprintf(
			"%s has lost its data and bootstrapped a cluster of its own: %s is at revision %d, but %s had already reached %d",
			list.label(a.id), a.endpoint, a.status.Revision, newest.endpoint, earlier[newest]))
	}
	return strings.Join(words, "; ")
}

// label returns the name of a member, or its id.
func (l *List) label(id quorum.ID) string {
	i := slices.IndexFunc(l.Members, func(m Listed) bool { return m.ID == id })
	if i < 0 {
		return id.String()
	}
	return l.Members[i].Label()
}

// foreignServerError means that a server of another cluster answers at a member's endpoint.
type foreignServerError struct{ endpoint, what string }

// hasForeignServer reports whether a server of another cluster answers in place of the member.
func hasForeignServer(m *Member) bool {
	_, is := errors.AsType[*foreignServerError](m.Err)
	return is
}

func (e *foreignServerError) Error() string { return e.endpoint + ": " + e.what }

// isDuplicateOf reports whether two answers with the same member id come from different servers. It compares the client
// URLs that each server publishes.
func (a *answer) isDuplicateOf(other *answer) bool {
	published := func(a *answer) []string {
		if a.list == nil {
			return nil
		}
		own := slices.IndexFunc(a.list.Members, func(m Listed) bool { return m.ID == a.id })
		return a.list.Members[own].ClientURLs
	}

	ours := published(a)
	theirs := published(other)
	return len(ours) > 0 && len(theirs) > 0 && !slices.Equal(ours, theirs)
}

// describeSplit describes the servers if several of them claim the same member id. Otherwise it returns "".
func (l *observer) describeSplit() string {
	if len(l.duplicates) == 0 {
		return ""
	}

	var words []string
	for _, a := range slices.Concat(l.answers, l.duplicates) {
		if a.status != nil {
			words = append(words, fmt.Sprintf("%s is member %s at revision %d", a.endpoint, a.id, a.status.Revision))
		}
	}

	return "the endpoints belong to separate clusters with the same ids, as after a restore on each host by itself: " +
		strings.Join(words, ", ")
}

// splitRemedy returns the remedy for separate clusters that have the same ids.
func (o *Observation) splitRemedy() advice.Hint {
	if o.commands.InPods() {
		return o.commands.Recover()
	}
	return advice.Hintf("to see the lines that make one cluster again, name all hosts: %s",
		advice.Command("etcdha recover --dry-run --hosts HOST,HOST,HOST"))
}
