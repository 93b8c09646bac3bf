package membership

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/membership/quorum"
)

// waitCaughtUp reads the leader's commit index, and gives the other members time to apply the log up to that index. It
// updates the status of each answer. If the leader changes, it starts over, until the timeout expires.
func (l *observer) waitCaughtUp(ctx context.Context, list *List) (leader quorum.ID, committed uint64) {
	deadline := l.options.Now().Add(l.options.Timeout)
	for {
		l.each(ctx, l.answers, l.refresh)
		a := l.leader()
		if a == nil && l.isLeaderUnreachable() {
			return 0, 0
		}

		if a != nil {
			committed = a.status.RaftIndex
			if l.waitApplied(ctx, list, a, committed, deadline) {
				return a.id, committed
			}
		}

		if !l.options.Now().Before(deadline) || l.options.Sleep(ctx, pollInterval) != nil {
			return 0, 0
		}
	}
}

// leader returns the leader's answer, or nil. If two members claim to lead, the member with the newer raft term wins.
func (l *observer) leader() *answer {
	var leader *answer
	for _, a := range l.answers {
		leads := a.status != nil && a.status.Leader == a.id
		if leads && (leader == nil || a.status.RaftTerm > leader.status.RaftTerm) {
			leader = a
		}
	}
	return leader
}

// isLeaderUnreachable reports whether members follow a leader that does not answer us.
func (l *observer) isLeaderUnreachable() bool {
	for _, a := range l.answers {
		if a.status != nil && a.status.Leader != 0 && l.answerOf(a.status.Leader) == nil {
			return true
		}
	}
	return false
}

// waitApplied polls the listed members until all have applied the committed index, or the deadline passes. It returns
// false if a new raft term has begun. It does not wait for members that are cut off, because they are unhealthy anyway.
func (l *observer) waitApplied(ctx context.Context, list *List, leader *answer, committed uint64, deadline time.Time) bool {
	term := leader.status.RaftTerm
	var behind []*answer
	for _, listed := range list.Members {
		if a := l.answerOf(listed.ID); a != nil {
			a.caughtUp = false
			behind = append(behind, a)
		}
	}

	for {
		behind = slices.DeleteFunc(behind, func(a *answer) bool { return a.caughtUp || a.status == nil })
		l.each(ctx, behind, l.refresh)

		waiting := false
		for _, a := range behind {
			switch {
			case a.status == nil: // the member stopped answering
			case a.status.RaftTerm > term:
				return false
			case a.status.Leader != leader.id || a.status.RaftTerm != term: // the member does not follow this leader yet
				waiting = waiting || a.cutOff == nil || a.list == nil
			default:
				a.caughtUp = a.status.RaftApplied >= committed
				mayCatchUp := a.cutOff == nil || a.list == nil
				waiting = waiting || !a.caughtUp && mayCatchUp
			}
		}

		if !waiting || !l.options.Now().Before(deadline) || l.options.Sleep(ctx, pollInterval) != nil {
			return true
		}
	}
}
