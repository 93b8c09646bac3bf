package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/finding"
)

// chooseList returns the current member list. It reads the linearizable list through each voter, and prefers the
// leader's result. Without quorum, it returns the list of the member with the newest raft log.
func (l *observer) chooseList(ctx context.Context) (list *List, linearizable bool) {
	var voters []*answer
	var newest *answer
	for _, a := range l.answers {
		if a.list == nil {
			continue
		}
		voters = append(voters, a)
		if newest == nil || hasNewerLog(a.status, newest.status) {
			newest = a
		}
	}

	l.readLinearizable(ctx, voters)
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

// readLinearizable reads the linearizable member list through each member. It retries failed requests until the
// timeout, because requests fail immediately during an election. It also retries if the lists differ, because the
// membership may just have changed.
func (l *observer) readLinearizable(ctx context.Context, all []*answer) {
	deadline := l.options.Now().Add(l.options.Timeout)
	for voters := slices.Clone(all); len(voters) > 0; {
		l.each(ctx, voters, func(ctx context.Context, a *answer) {
			list, err := l.reader.Members(ctx, a.endpoint, true)
			a.cutOff = err
			a.linear = nil
			if err == nil {
				a.linear = &list
			}
		})

		// Keep only the members to ask again.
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

// conflict returns an error text if two members report different linearizable lists, or else "". Within one cluster,
// these lists cannot differ. They do differ if a member lost its data, restarted with its original flags, and
// bootstrapped a second cluster with the same ids.
func (l *observer) conflict() string {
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

// newestRevision returns a copy of the answer with the highest revision. Later status updates do not change the copy.
func (l *observer) newestRevision() (newest answer) {
	for _, a := range l.answers {
		if a.status != nil && (newest.status == nil || a.status.Revision > newest.status.Revision) {
			newest = *a
		}
	}
	return newest
}

// findDiverged returns a finding if a member has applied the whole raft log, but its revision is lower than a revision
// that another member reported earlier.
//
// This can happen after a restore that keeps the old cluster and member ids. An etcd that starts with its old flags and an
// empty disk then joins without the restored data. etcd does not detect this, because both the restored members and the
// empty member begin with a new raft log.
func (l *observer) findDiverged(ctx context.Context, before answer) []Finding {
	lacks := func(a *answer) bool {
		return a.caughtUp && a.status != nil && a.status.Revision < before.status.Revision
	}

	var lack []string
	for _, a := range l.answers {
		if lacks(a) {
			// Read the status again to confirm the gap. When etcd builds a status, it reads its revision first and its
			// raft index later. If it applies entries in between, the revision looks too low for the index.
			l.refresh(ctx, a)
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

// hasNewerLog reports whether a has a newer raft log than b.
func hasNewerLog(a, b *Status) bool {
	if a.RaftTerm != b.RaftTerm {
		return a.RaftTerm > b.RaftTerm
	}
	return a.RaftIndex > b.RaftIndex
}
