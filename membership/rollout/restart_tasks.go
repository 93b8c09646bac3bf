package rollout

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
)

// This file decides which hosts have work left in a rolling restart, and in which order they do it.

// A hostTask is the part of a rolling restart that runs on one host.
type hostTask struct {
	provision.ChangePlan
	host   *machine
	member membership.Listed // zero if the host runs only etcd clients
	change provision.Change
	posted provision.Posted // the host's answer to the last notice
}

// isDue reports whether the host has yet to apply the change, or to finish a restart that has begun.
func (t *hostTask) isDue() bool { return t.IsOpen || !t.IsApplied }

// plan asks the host what is left to do for the change.
func (t *hostTask) plan(ctx context.Context) error {
	plan, err := provision.PlanChange.On(ctx, t.host, t.change)
	if err == nil {
		t.ChangePlan = plan
	}
	return err
}

func (r *Restarts) planTasks(ctx context.Context, _ *Work) error {
	for _, t := range r.tasks {
		if err := t.plan(ctx); err != nil {
			return err
		}
	}
	return nil
}

// due returns the remaining tasks in execution order: an interrupted restart, the followers, the leader, and then the
// hosts that run only clients.
func (r *Restarts) due() []*hostTask {
	rank := func(t *hostTask) int {
		switch {
		case t.member.ID == 0:
			return 3
		case t.IsOpen:
			return 0
		case t.member.ID == r.seen.Leader:
			return 2
		}
		return 1
	}

	due := slices.DeleteFunc(slices.Clone(r.tasks), func(t *hostTask) bool { return !t.isDue() })
	slices.SortFunc(due, func(a, b *hostTask) int { return cmp.Or(rank(a)-rank(b), strings.Compare(a.host.Name, b.host.Name)) })
	return due
}
