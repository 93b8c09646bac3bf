package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/quorum"
)

// markFresh is how old a mark may be when a run begins that takes it over: the same
// command was killed a moment ago. Since an older one, apiservers may have started to use
// the member again, by hand or with another disk.
const markFresh = 5 * time.Minute

// Options are for [NewApiservers].
type Options struct {
	Registry apiserver.Registry
	Excused  []string // hosts, by name or address, whose apiservers need not confirm
	Who      string   // changes the members
	Now      func() time.Time
	Tell     func(line string) // gets what the user should know
}

// Apiservers are the kube-apiservers that use the members of an etcd. They implement [membership.Apiservers].
type Apiservers struct {
	Options

	began  time.Time
	marked map[quorum.ID]bool
	lost   []quorum.ID          // members that do not answer
	absent map[string]time.Time // since when the apiservers of these hosts and files do not run

	excusedKnown, noneTold bool
}

// NewApiservers returns the apiservers of a registry, for one change of the members.
func NewApiservers(o Options) *Apiservers {
	return &Apiservers{Options: o, began: o.Now(), marked: make(map[quorum.ID]bool), absent: make(map[string]time.Time)}
}

// Withdraw implements [membership.Apiservers]. It keeps the mark of a run that was just
// killed, so that an apiserver that has followed it need not do so again.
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

// endpoints returns the known apiservers. There are none in an etcd for events, for example. If the etcd
// stores Kubernetes objects, the user is told once that no apiserver is known.
func (a *Apiservers) endpoints(ctx context.Context) ([]apiserver.Endpoint, error) {
	endpoints, err := a.Registry.Endpoints(ctx)
	switch {
	case errors.Is(err, fail.ErrUnsafe):
		return nil, fail.WithHint(err,
			"to skip this check, pass --apiservers none. You must then make sure that no apiserver is using a member before you remove it")
	case err != nil, len(endpoints) > 0, a.noneTold:
		return endpoints, err
	}
	a.noneTold = true
	if kept, err := a.Registry.Kubernetes(ctx); err == nil && kept {
		a.Tell("this etcd stores Kubernetes objects, but no kube-apiserver was found: continuing without waiting for apiservers")
	}
	return nil, nil
}

// mark marks the members that have no fresh mark, and returns the marks of all.
func (a *Apiservers) mark(ctx context.Context, members []membership.Listed) ([]apiserver.Withdrawal, error) {
	marks, err := a.marks(ctx, members)
	if err != nil || len(marks) == len(members) {
		return marks, err
	}
	missing := a.unmarked(members, marks)
	for _, m := range missing {
		a.marked[quorum.ID(m.ID)] = true // also if the answer is lost
	}
	if err := a.Registry.Withdraw(ctx, missing...); err != nil {
		return nil, fmt.Errorf("cannot mark members for removal: %w", err)
	}
	return a.marks(ctx, members)
}

// unmarked returns new marks for the members that have none.
func (a *Apiservers) unmarked(members []membership.Listed, marks []apiserver.Withdrawal) []apiserver.Withdrawal {
	var missing []apiserver.Withdrawal
	for _, m := range members {
		if !slices.ContainsFunc(marks, func(w apiserver.Withdrawal) bool { return w.ID == uint64(m.ID) }) {
			missing = append(missing, apiserver.Withdrawal{ID: uint64(m.ID), Name: m.Label(), Who: a.Who, Since: a.Now()})
		}
	}
	return missing
}

// marks returns the fresh marks that the members have.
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
			if w.Name = m.Label(); !w.Since.Before(a.began.Add(-markFresh)) {
				marks = append(marks, w)
			}
		}
	}
	return marks, nil
}

// asAlarm tells the executor that an alarm prevents all writes.
func asAlarm(err error) error {
	if errors.Is(err, apiserver.ErrAlarmed) {
		return fmt.Errorf("%w: %w", membership.ErrAlarmed, err)
	}
	return err
}

// CheckExcused refuses an excused host that no apiserver has, once. The name may be mistyped, and
// the removal would wait for the host that was meant.
func (a *Apiservers) CheckExcused(ctx context.Context) error {
	isKnown := a.excusedKnown || len(a.Excused) == 0
	a.excusedKnown = true
	if isKnown {
		return nil
	}
	endpoints, err := a.Registry.Endpoints(ctx)
	if err != nil || len(endpoints) == 0 {
		return nil // Withdraw reports that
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

// Forget deletes the reports of excused hosts, unless default/kubernetes still names them. Such a host has left
// for good, and every other removal would wait for it.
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
		a.Tell(fmt.Sprintf("cannot delete the --etcd-servers reports of %s from etcd: %v", strings.Join(a.Excused, ", "), err))
	}
}
