package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Apiservers represents the kube-apiservers that use the cluster. They must stop using a member before the member is removed.
//
// An implementation may also have the method Lost(members []quorum.ID). That method is called before Withdraw. It receives
// the members that are about to be removed and are already down, so that dropping them cannot harm an apiserver.
type Apiservers interface {
	// Withdraw asks all apiservers to stop using these members. It returns a [*StillUsed] until all apiservers have
	// confirmed, and then nil. It returns [ErrAlarmed] if an alarm prevents the request. Withdraw is called repeatedly,
	// including right before each removal.
	Withdraw(ctx context.Context, clusterID uint64, members []Listed) error

	// Readmit undoes Withdraw, once the members have been removed or will stay after all. The ids may include members
	// that were never withdrawn.
	Readmit(ctx context.Context, ids []quorum.ID) error
}

// StillUsed is the error for departing members that some apiservers may still use.
type StillUsed struct {
	Members []string // names of the departing members
	Hosts   []string // hosts of the apiservers that have not confirmed the withdrawal

	// Type lists the commands that the operator must type, in order, to change the apiservers' server lists if no etcdha
	// agent does so automatically. Each command ends with a shell comment that names the host to run it on.
	Type []advice.Command
}

func (e *StillUsed) Error() string {
	return fmt.Sprintf("%s may still be used by kube-apiserver on %s", strings.Join(e.Members, ", "), strings.Join(e.Hosts, ", "))
}

// hint returns advice for when the apiservers do not confirm in time. The operator must change the apiservers' server
// lists while the etcdha command is waiting, because the members are marked for removal only while that command runs.
func (e *StillUsed) hint() advice.Hint {
	if len(e.Type) == 0 {
		return advice.Hintf("on each of these hosts, run %s to see which etcd servers are in use. "+
			"To continue without waiting for a host, pass --unconfirmed HOST", advice.Command("etcdha apiserver show"))
	}
	return e.commandsAfter("repeat the command, and while it waits, run:")
}

// commandsAfter returns a line of prose, followed by a line for each command that the operator must type.
func (e *StillUsed) commandsAfter(prose string) advice.Hint {
	lines := advice.Prose(prose)
	for _, command := range e.Type {
		lines = advice.Lines(lines, command.Hint())
	}
	return lines
}

// withdrawal tracks a run's requests that the kube-apiservers stop using members.
type withdrawal struct {
	members        []Listed  // members whose withdrawal awaits confirmation
	since          time.Time // when the wait began or last made progress
	minUnconfirmed int       // lowest number of unconfirmed apiservers so far
	failures       int       // consecutive failures

	marked  map[quorum.ID]Listed // members to readmit when the run ends
	warning string               // warning for the next step, based on the current observation
}

// withdraw asks the kube-apiservers to stop using the members that the plan removes. It reports whether the plan's first
// step may proceed. If it returns false, the caller must observe the cluster again, but need not sleep first. A true
// result holds only until the next observation, because apiservers may change their server lists.
func (r *run) withdraw(ctx context.Context, plan []Planned) (bool, error) {
	d := &r.withdrawal
	d.warning = ""

	removal, members := r.membersToWithdraw(plan)
	if r.Apiservers == nil || len(members) == 0 {
		return true, nil
	}

	// Sort by name to get a stable order. The order of removals in the plan changes when another member becomes the
	// leader.
	slices.SortFunc(members, func(a, b Listed) int { return strings.Compare(a.Label(), b.Label()) })
	if !slices.EqualFunc(d.members, members, func(a, b Listed) bool { return a.ID == b.ID }) {
		d.members = members
		d.since = r.Now()
		d.minUnconfirmed = 0
		d.failures = 0
	}

	for _, m := range members {
		// Remember the member before calling Withdraw, which may take effect even if its response is lost.
		d.marked[m.ID] = m
	}
	if a, ok := r.Apiservers.(interface{ Lost(members []quorum.ID) }); ok {
		a.Lost(r.last.downMembers(members))
	}

	asked := r.Now()
	err := r.Apiservers.Withdraw(ctx, r.last.ClusterID, members)
	switch used, is := errors.AsType[*StillUsed](err); {
	case err == nil:
		d.failures = 0
		// If Withdraw was slow, the last observation may be stale. Return false in that case, so that the caller observes
		// again.
		return r.Now().Sub(asked) < settleTime, nil
	case errors.Is(err, ErrAlarmed), is && len(r.last.Alarms) > 0:
		return r.skipWithdrawal(removal)
	case is:
		return false, r.awaitApiservers(ctx, removal, used)
	}

	d.failures++
	if d.failures >= lockAttempts || ctx.Err() != nil || errors.Is(err, fail.ErrUnsafe) {
		return false, fmt.Errorf("cannot prepare the removal of %s: %w", removal.Name, err)
	}

	r.Reporter.Waiting(removal, advice.Prose(err.Error()))
	return false, r.Sleep(ctx, retryInterval)
}

func (o *Observation) downMembers(members []Listed) []quorum.ID {
	var lost []quorum.ID
	for _, listed := range members {
		if m := o.member(listed.ID); m != nil && o.Health(m) == Down {
			lost = append(lost, m.ID)
		}
	}
	return lost
}

// NeedsWithdrawal reports whether the kube-apiservers must stop using a member before the plan removes it.
//
// No withdrawal is needed if the member has never published a client URL. Nor is it needed if the member is down and
// the plan adds a new member at the same address, because the apiservers' server lists will be correct again.
func (o *Observation) NeedsWithdrawal(id quorum.ID, plan []Planned) bool {
	m := o.member(id)
	if m == nil || len(m.ClientURLs) == 0 {
		return false
	}

	reusesAddress := func(p Planned) bool { return p.Step.Kind == quorum.AddLearner && sameURLs(p.Step.PeerURLs, m.PeerURLs) }
	return o.Health(m) != Down || !slices.ContainsFunc(plan, reusesAddress)
}

// membersToWithdraw returns the plan's first removal step, and the members that the apiservers must stop using before the
// plan starts. It returns members only if the plan starts with a removal, or with a leader move followed by a removal. If
// several removals follow each other, it returns all their members at once, so that the apiservers restart only once.
func (r *run) membersToWithdraw(plan []Planned) (removal Step, members []Listed) {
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

// awaitApiservers waits briefly for apiservers that still use a member. The timeout restarts whenever another apiserver confirms.
func (r *run) awaitApiservers(ctx context.Context, s Step, used *StillUsed) error {
	d := &r.withdrawal
	d.failures = 0
	// A host may confirm and then go back to using the member. So count it as progress only if fewer hosts are
	// unconfirmed than ever before.
	if d.minUnconfirmed == 0 || len(used.Hosts) < d.minUnconfirmed {
		d.minUnconfirmed = len(used.Hosts)
		d.since = r.Now()
	}

	if r.Now().Sub(d.since) >= r.Wait {
		return fail.WithHint(fmt.Errorf("%s: after %s, %w", s, r.Wait, used), "%s", used.hint())
	}

	r.Reporter.Waiting(s, used.commandsAfter(used.Error()))
	if err := r.Sleep(ctx, retryInterval); err != nil {
		return fmt.Errorf("%s: interrupted while waiting for kube-apiservers to stop using the member: %w", s, err)
	}
	return nil
}

// skipWithdrawal reports whether a member may be removed without first asking the apiservers to stop using it. It is
// called during an etcd alarm, which blocks the writes for both the request and the apiservers' confirmations. The removal
// may be necessary to clear the alarm. It is allowed only for an unhealthy member, which does not serve the apiservers
// anyway.
func (r *run) skipWithdrawal(s Step) (bool, error) {
	if r.last.isHealthy(s.ID) {
		return false,
			fail.WithHint(fail.Unsafef("%s: etcdha cannot tell kube-apiservers to stop using this member. That requires a write to etcd, "+
				"and etcd refuses that write while an alarm is active", s),
				"%s", clearAlarmHint)
	}

	r.withdrawal.warning = "an alarm is active, so the kube-apiservers cannot be notified. Continuing, because the member is already unhealthy"
	return true, nil
}

// readmit deletes the withdrawal marks of members that have been removed or will stay after all.
func (r *run) readmit(ctx context.Context, ids ...quorum.ID) error {
	if len(ids) == 0 {
		return nil
	}

	var names []string
	for _, id := range ids {
		names = append(names, r.withdrawal.marked[id].Label())
		delete(r.withdrawal.marked, id)
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()

	if err := r.Apiservers.Readmit(ctx, ids); err != nil {
		return fmt.Errorf(
			"cannot clear the mark that was set to prepare the removal of %s (the mark tells kube-apiservers to stop using a member): %w",
			strings.Join(names, ", "), err)
	}
	return nil
}

// readmitRemoved deletes the withdrawal mark of a removed member. A failure is harmless, because member ids are never reused.
func (r *run) readmitRemoved(ctx context.Context, s Step) {
	if _, marked := r.withdrawal.marked[s.ID]; marked && s.Kind == quorum.Remove {
		_ = r.readmit(ctx, s.ID)
	}
}

// readmitAll deletes all remaining withdrawal marks, even if ctx has ended.
func (r *run) readmitAll(ctx context.Context) error {
	return r.readmit(ctx, slices.Sorted(maps.Keys(r.withdrawal.marked))...)
}
