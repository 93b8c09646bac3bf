package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/quorum"
)

// maxMarkAge is how old a removal mark may be for a new command to reuse it. A removal mark is an etcd key that asks the
// apiservers to stop using a member. A recent mark was left by an earlier run of the same command, which was killed a
// moment ago. An older mark is written again, so that the apiservers must confirm again. An apiserver may have gone back
// to using the member in the meantime, after a manual edit or a change of its host's disk.
const maxMarkAge = 5 * time.Minute

// Options are the options of [NewApiservers].
type Options struct {
	Registry apiserver.Registry

	// Excused lists hosts by name or address. A removal does not wait for the apiservers of these hosts.
	Excused []string

	Who  string // the operator who changes the members
	Now  func() time.Time
	Tell func(line advice.Hint) // shows a message to the user
}

// Apiservers are the kube-apiservers that use the members of an etcd. They implement [membership.Apiservers].
type Apiservers struct {
	Options

	began  time.Time
	marked map[quorum.ID]bool // members that have a removal mark
	lost   []quorum.ID        // members that do not answer

	// absent records since when each apiserver has been down. The key is the apiserver's host name followed by its file name.
	absent map[string]time.Time

	hasCheckedExcused, hasWarnedNoneFound bool
}

// NewApiservers returns the apiservers that a registry lists. Use the result for only one membership change.
func NewApiservers(o Options) *Apiservers {
	return &Apiservers{Options: o, began: o.Now(), marked: make(map[quorum.ID]bool), absent: make(map[string]time.Time)}
}

// Withdraw implements [membership.Apiservers]. It reuses the removal marks of a recently killed command, so that the
// apiservers need not confirm them again.
func (a *Apiservers) Withdraw(ctx context.Context, clusterID uint64, members []membership.Listed) error {
	endpoints, err := a.endpoints(ctx)
	if err != nil || len(endpoints) == 0 {
		return asAlarm(err)
	}

	marks, err := a.mark(ctx, members)
	if err != nil {
		return asAlarm(err)
	}

	if used := a.stillUsed(endpoints, clusterID, marks); used != nil {
		return used
	}
	return nil
}

// Readmit implements [membership.Apiservers].
func (a *Apiservers) Readmit(ctx context.Context, ids []quorum.ID) error {
	var marked []uint64
	for _, id := range ids {
		if a.marked[id] {
			marked = append(marked, uint64(id))
		}
	}

	return a.Registry.Readmit(ctx, marked...)
}

// endpoints returns the known apiservers. The list can be empty, for example in an etcd that stores only events. If the
// list is empty although etcd stores Kubernetes objects, endpoints warns the user once.
func (a *Apiservers) endpoints(ctx context.Context) ([]apiserver.Endpoint, error) {
	endpoints, err := a.Registry.Endpoints(ctx)
	switch {
	case errors.Is(err, fail.ErrUnsafe):
		return nil, fail.WithHint(err,
			"to skip this check, pass --apiservers none. You must then make sure that no apiserver is using a member before you remove it")
	case err != nil, len(endpoints) > 0, a.hasWarnedNoneFound:
		return endpoints, err
	}

	a.hasWarnedNoneFound = true
	if kept, err := a.Registry.Kubernetes(ctx); err == nil && kept {
		a.Tell(advice.Prose("this etcd stores Kubernetes objects, but no kube-apiserver was found: continuing without waiting for apiservers"))
	}
	return nil, nil
}

// mark writes a removal mark for each member that lacks a recent mark. It returns the marks of all given members.
func (a *Apiservers) mark(ctx context.Context, members []membership.Listed) ([]apiserver.Withdrawal, error) {
	marks, err := a.marks(ctx, members)
	if err != nil || len(marks) == len(members) {
		return marks, err
	}

	missing := a.unmarked(members, marks)
	for _, m := range missing {
		// Record the mark before the write, which may succeed even if its response is lost.
		a.marked[quorum.ID(m.ID)] = true
	}

	if err := a.Registry.Withdraw(ctx, missing...); err != nil {
		return nil, fmt.Errorf("cannot mark members for removal: %w", err)
	}
	return a.marks(ctx, members)
}

// unmarked returns a new removal mark for each member that does not appear in marks.
func (a *Apiservers) unmarked(members []membership.Listed, marks []apiserver.Withdrawal) []apiserver.Withdrawal {
	var missing []apiserver.Withdrawal
	for _, m := range members {
		if !slices.ContainsFunc(marks, func(w apiserver.Withdrawal) bool { return w.ID == uint64(m.ID) }) {
			missing = append(missing, apiserver.Withdrawal{ID: uint64(m.ID), Name: m.Label(), Who: a.Who, Since: a.Now()})
		}
	}
	return missing
}

// marks reads the removal marks of the given members. It omits marks that were older than maxMarkAge when the command began.
func (a *Apiservers) marks(ctx context.Context, members []membership.Listed) ([]apiserver.Withdrawal, error) {
	all, _, err := a.Registry.Withdrawals(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read which members are marked for removal: %w", err)
	}

	var marks []apiserver.Withdrawal
	for _, m := range members {
		for _, w := range all {
			if w.ID != uint64(m.ID) {
				continue
			}

			a.marked[m.ID] = true
			w.Name = m.Label()
			if !w.Since.Before(a.began.Add(-maxMarkAge)) {
				marks = append(marks, w)
			}
		}
	}
	return marks, nil
}

// asAlarm wraps an alarm error in [membership.ErrAlarmed], so that the executor knows that etcd refuses all writes.
func asAlarm(err error) error {
	if errors.Is(err, apiserver.ErrAlarmed) {
		return fmt.Errorf("%w: %w", membership.ErrAlarmed, err)
	}
	return err
}

// CheckExcused returns an error if a host in [Options.Excused] matches no apiserver. Such a name is probably mistyped,
// and the removal would still wait for the intended host. Only the first call performs the check.
func (a *Apiservers) CheckExcused(ctx context.Context) error {
	canSkip := a.hasCheckedExcused || len(a.Excused) == 0
	a.hasCheckedExcused = true
	if canSkip {
		return nil
	}

	endpoints, err := a.Registry.Endpoints(ctx)
	if err != nil || len(endpoints) == 0 {
		// Skip the check. The Withdraw method tells the user if the apiservers cannot be read or if there are none.
		return nil
	}

	var known []string
	for _, e := range endpoints {
		if label := e.Label(); !slices.Contains(known, label) {
			known = append(known, label)
		}
	}

	for _, host := range a.Excused {
		if !slices.ContainsFunc(endpoints, func(e apiserver.Endpoint) bool { return e.Called(host) }) {
			return fail.WithHint(fail.Usagef("--unconfirmed %s: no kube-apiserver has this name or address", text.Quote(host)),
				"the known kube-apiservers are %s", strings.Join(known, ", "))
		}
	}
	return nil
}

// Forget deletes the reports that departed hosts have stored in etcd about their apiservers. An outdated report would block
// every later removal of a member.
//
// A host counts as departed if it is in [Options.Excused], and the Service default/kubernetes no longer lists its apiserver.
func (a *Apiservers) Forget(ctx context.Context) {
	if len(a.Excused) == 0 {
		return
	}

	endpoints, err := a.Registry.Endpoints(ctx)
	for _, e := range endpoints {
		if err == nil && e.Address == "" && slices.ContainsFunc(a.Excused, e.Called) {
			err = a.Registry.Forget(ctx, *e.Report)
		}
	}
	if err != nil {
		a.Tell(advice.Hintf("cannot delete the --etcd-servers reports of %s from etcd: %v", strings.Join(a.Excused, ", "), err))
	}
}
