package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdha/etcdha/internal/etcdclient"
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

	if newest != nil && l.isLeaderlessMinority(ctx, voters, newest.list) {
		return newest.list, false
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

// isLeaderlessMinority reports whether waiting for quorum would only add a second timeout. That is so if a member has used up
// its timeout, the members that answer are too few for an election, and they still know of no leader.
func (l *observer) isLeaderlessMinority(ctx context.Context, answers []*answer, list *List) bool {
	voters, answering := 0, 0
	hasWaited := false
	for _, m := range list.Members {
		if m.Learner {
			continue
		}

		voters++
		if l.answerOf(m.ID) != nil {
			answering++
		} else if etcdclient.IsTimeout(l.errs[m.ID]) {
			hasWaited = true
		}
	}
	if !hasWaited || answering > voters/2 {
		return false
	}

	// The statuses were read before the wait.
	fresh := l.readAgain(ctx, answers)
	if slices.ContainsFunc(fresh, func(a *answer) bool { return a.status == nil || a.status.Leader != 0 }) {
		return false
	}

	for i, a := range answers {
		a.status = fresh[i].status
		a.cutOff = fmt.Errorf("%s: %w", a.endpoint, rpctypes.ErrNoLeader)
	}
	return true
}

// readAgain returns copies of the answers with a new status.
func (l *observer) readAgain(ctx context.Context, answers []*answer) (fresh []*answer) {
	for _, a := range answers {
		fresh = append(fresh, new(*a))
	}
	l.each(ctx, fresh, l.refresh)
	return fresh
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
			return fmt.Sprintf(
				"the endpoints belong to two clusters with the same id: %s is in one, and %s is in the other. The member list of %s differs: %s",
				first.endpoint, a.endpoint, a.endpoint, difference(a.linear, first.linear))
		}
	}
	return ""
}

// hasNewerLog reports whether a has a newer raft log than b.
func hasNewerLog(a, b *Status) bool {
	if a.RaftTerm != b.RaftTerm {
		return a.RaftTerm > b.RaftTerm
	}
	return a.RaftIndex > b.RaftIndex
}
