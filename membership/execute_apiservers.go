package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Apiservers are the kube-apiservers that use the cluster. They stop using a member before it is
// removed.
//
// An implementation may also have the method Lost(members []quorum.ID). It is called before Withdraw with those of the members
// that do not answer, which apiservers do not miss.
type Apiservers interface {
	// Withdraw asks all apiservers to stop using these members. It returns nil when all have confirmed it, and
	// a [*StillUsed] before that. It is called repeatedly, also right before each removal. It returns [ErrAlarmed] if
	// an alarm prevents it.
	Withdraw(ctx context.Context, clusterID uint64, members []Listed) error
	// Readmit reverts that for members that were removed, or that stay. Some of them may never have been
	// withdrawn.
	Readmit(ctx context.Context, ids []quorum.ID) error
}

// StillUsed lists the apiservers that have not confirmed that they stopped using members that are about to be
// removed.
type StillUsed struct {
	Members []string // by name
	Hosts   []string // of the apiservers
	// Type has the commands for somebody to run if no agent does it, in order. Each ends with its host, as a comment.
	Type []string
}

func (e *StillUsed) Error() string {
	return fmt.Sprintf("%s may still be used by kube-apiserver on %s", strings.Join(e.Members, ", "), strings.Join(e.Hosts, ", "))
}

// hint returns what to do if that lasts. The members are withdrawn only while the command runs, so it has to run
// while the lists are changed.
func (e *StillUsed) hint() string {
	if len(e.Type) == 0 {
		return "on each of these hosts, run etcdha apiserver show to see which etcd servers are in use. " +
			"To continue without waiting for a host, pass --unconfirmed HOST"
	}
	return "repeat the command, and while it waits, run:\n" + strings.Join(e.Type, "\n")
}

// departure is the state of the withdrawals in a run.
type departure struct {
	members  []Listed  // withdrawn, and not confirmed yet
	since    time.Time // start of the wait, or when the last apiserver has followed
	left     int       // the smallest number of apiservers that still used a member
	failures int       // in a row

	marked  map[quorum.ID]Listed // to be readmitted at the end
	warning string               // for the first step, from the current observation
}

// withdrawn reports whether kube-apiservers allow the first step. If not, it has told them and
// waited, and the caller observes the cluster again. A confirmation is valid only for the current observation,
// since apiservers may change their lists.
func (r *run) withdrawn(ctx context.Context, plan []Planned) (bool, error) {
	d := &r.departure
	d.warning = ""
	removal, members := r.leaving(plan)
	if r.Apiservers == nil || len(members) == 0 {
		return true, nil
	}
	// Their order depends on who leads.
	slices.SortFunc(members, func(a, b Listed) int { return strings.Compare(a.Label(), b.Label()) })
	if !slices.EqualFunc(d.members, members, func(a, b Listed) bool { return a.ID == b.ID }) {
		d.members, d.since, d.left, d.failures = members, r.Now(), 0, 0
	}
	for _, m := range members {
		d.marked[m.ID] = m // even if the answer is lost
	}
	if a, ok := r.Apiservers.(interface{ Lost(members []quorum.ID) }); ok {
		a.Lost(r.last.lost(members))
	}
	asked := r.Now()
	err := r.Apiservers.Withdraw(ctx, r.last.ClusterID, members)
	switch used, is := errors.AsType[*StillUsed](err); {
	case err == nil:
		d.failures = 0
		return r.Now().Sub(asked) < doubtTime, nil // otherwise the observation may be too old
	case errors.Is(err, ErrAlarmed), is && len(r.last.Alarms) > 0:
		return r.goUntold(removal)
	case is:
		return false, r.awaitApiservers(ctx, removal, used)
	}
	d.failures++
	if d.failures >= lockAttempts || ctx.Err() != nil || errors.Is(err, fail.ErrUnsafe) {
		return false, fmt.Errorf("cannot prepare the removal of %s: %w", removal.Name, err)
	}
	r.Reporter.Waiting(removal, err.Error())
	return false, r.Sleep(ctx, pause)
}

// lost returns the members that are down.
func (o *Observation) lost(members []Listed) []quorum.ID {
	var lost []quorum.ID
	for _, listed := range members {
		if m := o.member(listed.ID); m != nil && o.Health(m) == Down {
			lost = append(lost, m.ID)
		}
	}
	return lost
}

// NeedsWithdrawal reports whether kube-apiservers have to stop using a member before a plan removes it. They do not if it has never
// published a client URL, or if it is down and the plan adds a member at its address: their lists are then right again.
func (o *Observation) NeedsWithdrawal(id quorum.ID, plan []Planned) bool {
	m := o.member(id)
	if m == nil || len(m.ClientURLs) == 0 {
		return false
	}
	succeeds := func(p Planned) bool { return p.Step.Kind == quorum.AddLearner && sameURLs(p.Step.PeerURLs, m.PeerURLs) }
	return o.Health(m) != Down || !slices.ContainsFunc(plan, succeeds)
}

// leaving returns the members to withdraw before the first step, and the first removal. It returns none if that step neither
// removes a member nor moves the leadership for a removal. It includes the removals that directly follow, so that
// apiservers restart only once.
func (r *run) leaving(plan []Planned) (removal Step, members []Listed) {
	for _, p := range plan {
		m := r.last.member(p.Step.ID)
		used := r.last.NeedsWithdrawal(p.Step.ID, plan)
		switch {
		case p.Step.Kind == quorum.MoveLeader:
		case p.Step.Kind != quorum.Remove, len(members) == 0 && !used:
			return removal, members
		case used:
			if len(members) == 0 {
				removal = p.Step
			}
			members = append(members, m.Listed)
		}
	}
	return removal, members
}

// awaitApiservers waits a moment for apiservers that still use a member. The time limit starts again when another
// apiserver follows.
func (r *run) awaitApiservers(ctx context.Context, s Step, used *StillUsed) error {
	d := &r.departure
	d.failures = 0
	if d.left == 0 || len(used.Hosts) < d.left { // a host that uses the member again does not count as progress
		d.left, d.since = len(used.Hosts), r.Now()
	}
	if r.Now().Sub(d.since) >= r.Wait {
		return fail.WithHint(fmt.Errorf("%s: after %s, %w", s, r.Wait, used), "%s", used.hint())
	}
	r.Reporter.Waiting(s, strings.Join(append([]string{used.Error()}, used.Type...), "\n"))
	if err := r.Sleep(ctx, pause); err != nil {
		return fmt.Errorf("%s: interrupted while waiting for kube-apiservers to stop using the member: %w", s, err)
	}
	return nil
}

// goUntold handles an alarm, under which apiservers can neither be told nor confirm anything. The removal may be necessary
// to end the alarm. It is allowed for a member that is not healthy: apiservers only lose a server
// that does not serve them.
func (r *run) goUntold(s Step) (bool, error) {
	if r.last.able(s.ID) {
		return false,
			fail.WithHint(fail.Unsafef("%s: etcdha cannot tell kube-apiservers to stop using this member. That requires a write to etcd, "+
				"and etcd refuses that write while an alarm is active", s),
				cureAlarm)
	}
	r.departure.warning = "an alarm is active, so the kube-apiservers cannot be notified. " +
		"Continuing, because the member is already unhealthy"
	return true, nil
}

// readmit deletes the marks of members that were removed, or that stay.
func (r *run) readmit(ctx context.Context, ids ...quorum.ID) error {
	if len(ids) == 0 {
		return nil
	}
	var names []string
	for _, id := range ids {
		names = append(names, r.departure.marked[id].Label())
		delete(r.departure.marked, id)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), actTimeout)
	defer cancel()
	if err := r.Apiservers.Readmit(ctx, ids); err != nil {
		return fmt.Errorf("cannot clear the mark that was set to prepare the removal of %s "+
			"(the mark tells kube-apiservers to stop using a member): %w", strings.Join(names, ", "), err)
	}
	return nil
}

// readmitRemoved deletes the mark of a removed member. A failure does not matter, because member ids
// are not used again.
func (r *run) readmitRemoved(ctx context.Context, s Step) {
	if _, marked := r.departure.marked[s.ID]; marked && s.Kind == quorum.Remove {
		_ = r.readmit(ctx, s.ID)
	}
}

// readmitAll deletes all remaining marks, even if ctx has ended.
func (r *run) readmitAll(ctx context.Context) error {
	return r.readmit(ctx, slices.Sorted(maps.Keys(r.departure.marked))...)
}
