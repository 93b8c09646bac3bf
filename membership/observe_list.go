package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/finding"
)

// chooseList returns the current member list. It reads the linearizable list through each voter, and prefers that of the
// leader. Without quorum, it returns the list of the member with the newest raft log.
func (l *look) chooseList(ctx context.Context) (list *List, linearizable bool) {
	var voters []*answer
	var newest *answer
	for _, a := range l.answers {
		if a.list == nil {
			continue
		}
		voters = append(voters, a)
		if newest == nil || newer(a.status, newest.status) {
			newest = a
		}
	}
	l.linearize(ctx, voters)
	for _, a := range voters {
		if a.linear != nil && (list == nil || a.status.Leader == a.id) {
			list = a.linear
		}
	}
	if list != nil {
		return list, true
	}
	if newest != nil {
		list = newest.list
	}
	return list, false
}

// linearize reads the linearizable list through each member. It repeats requests that fail before the time is over, because
// requests fail at once during an election. It also repeats them if the lists differ, since the membership may just have
// changed.
func (l *look) linearize(ctx context.Context, all []*answer) {
	deadline := l.options.Now().Add(l.options.Timeout)
	for voters := slices.Clone(all); len(voters) > 0; {
		l.each(ctx, voters, func(ctx context.Context, a *answer) {
			list, err := l.r.Members(ctx, a.endpoint, true)
			if a.cutOff, a.linear = err, nil; err == nil {
				a.linear = &list
			}
		})
		voters = slices.DeleteFunc(voters, func(a *answer) bool {
			return a.cutOff == nil || errors.Is(a.cutOff, context.DeadlineExceeded)
		})
		if len(voters) == 0 && l.conflict() != "" {
			voters = slices.DeleteFunc(slices.Clone(all), func(a *answer) bool { return a.linear == nil })
		}
		if !l.options.Now().Before(deadline) || len(voters) > 0 && l.options.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

// conflict returns an error text if two members return different linearizable lists, which is impossible in one cluster. It
// happens if a member lost its data and was started with its first flags: it has then bootstrapped a second cluster with the
// same ids.
func (l *look) conflict() string {
	var first *answer
	for _, a := range l.answers {
		switch {
		case a.linear == nil:
		case first == nil:
			first = a
		case difference(a.linear, first.linear) != "":
			return fmt.Sprintf("the endpoints belong to two clusters with the same id: %s is in one, and %s is in the other. "+
				"The member list of %s differs: %s", first.endpoint, a.endpoint, a.endpoint, difference(a.linear, first.linear))
		}
	}
	return ""
}

// newestRevision returns the answer with the newest revision, as it is now.
func (l *look) newestRevision() (newest answer) {
	for _, a := range l.answers {
		if a.status != nil && (newest.status == nil || a.status.Revision > newest.status.Revision) {
			newest = *a
		}
	}
	return newest
}

// forked returns a finding if members have caught up, and still lack a revision that another one had before. After a
// restore under the old ids, an etcd with its old flags and an empty disk joins the cluster like this: the raft log begins
// anew on both sides, so etcd notices nothing.
func (l *look) forked(ctx context.Context, before answer) []Finding {
	lacks := func(a *answer) bool {
		return a.caughtUp && a.status != nil && a.status.Revision < before.status.Revision
	}
	var lack []string
	for _, a := range l.answers {
		if lacks(a) {
			l.refresh(ctx, a) // etcd reads the revision of a status before the raft index, and may apply entries in between
		}
		if lacks(a) {
			lack = append(lack, fmt.Sprintf("%s has revision %d", a.endpoint, a.status.Revision))
		}
	}
	if len(lack) == 0 {
		return nil
	}
	return []Finding{{Severity: Critical, Code: finding.HistoriesDiffer,
		Text: fmt.Sprintf("members have different data: %s had reached revision %d, but %s", before.endpoint, before.status.Revision,
			strings.Join(lack, ", ")),
		Remedy: "1. back up the member with the newest revision: etcdha snapshot save FILE --emergency " +
			"--endpoints=" + before.endpoint + "\n" +
			"2. if a majority has that revision, stop the other members and replace them\n3. if no majority has it, stop every " +
			"kube-apiserver and every etcd, and restore FILE on each host: etcdha restore --help"}}
}

// newer reports whether a has a newer raft log than b.
func newer(a, b *Status) bool {
	if a.RaftTerm != b.RaftTerm {
		return a.RaftTerm > b.RaftTerm
	}
	return a.RaftIndex > b.RaftIndex
}
