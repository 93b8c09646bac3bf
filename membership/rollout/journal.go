package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// A journal records a membership change in progress. It holds facts that etcd does not keep, such as the host of a
// removed member.
type journal = unfinished.Change[*arrival, *departure]

// A place identifies the host of a member that is added or removed.
type place struct {
	unfinished.Place
	IsSetUp bool `json:"setUp,omitempty"` // etcdha writes the host's unit or manifest, because the host had none

	host *machine // nil if the host is unreachable
	err  error    // why the host is unreachable
}

func (p *place) isCalled(name string) bool {
	return slices.Contains([]string{p.Name, p.ID.String(), p.Address(), p.Destination.Host}, name)
}

// target returns the ssh target for a host that the journal lists.
//
// Any etcd client can write the journal, so target does not trust it. target ignores the ssh destination in the journal. A
// forged destination could name an account on a member's host that only pretends to run etcdha. Likewise, target takes a
// member's name from the cluster's member list, not from the journal.
func (r *Rollout) target(p *place) remote.Target {
	t := remote.Target{Typed: r.destinations[p.Name], Address: p.Address(), Name: p.Name}
	if m := r.seen.MemberAt(p.PeerURLs); m != nil {
		t.Name = m.Name
	}
	return t
}

// An arrival is a new member.
type arrival struct {
	place
	isPending   bool // the member's etcd is not running yet
	isNodeUp    bool // [Rollout.awaitNodes] has finished waiting for the node
	hasIdleEtcd bool // see [provision.SetupPlan.HasIdleEtcd]
	isClone     bool // the host has the unit or manifest of another host
	member      provision.Member
	needs       provision.Needs
	signers     map[string]*machine // the host that signs each certificate, by certificate file

	mayLackService   bool // a failed service setup does not end the command; see [Rollout.isLeftOver]
	hasFailedService bool // the service setup has failed, and this command does not retry it
}

// A departure is a member that is being removed, or a host that was prepared for a member that never joined.
type departure struct {
	place
	ClientURLs []string `json:"clientURLs"`
	IsNew      bool     `json:"new,omitempty"` // the member is a learner from a canceled change
}

// isUndone reports whether the departure rolls back an unfinished addition. The host then keeps its original unit and
// its etcdha service.
func (d *departure) isUndone() bool { return d.ID == 0 || d.IsNew }

var errNoLeader = errors.New("etcd has no leader")

// readJournal returns the encoded journal, and stores the unfinished work that it describes in r.earlier. It returns
// nil during a CORRUPT alarm, because etcd then refuses reads.
func (r *Rollout) readJournal(ctx context.Context) (data []byte, err error) {
	leader := r.seen.Member(r.seen.Leader)
	switch {
	case r.seen.Alarmed(membership.Corrupt):
		return nil, nil
	case leader == nil:
		return nil, errNoLeader
	}

	data, err = r.Store.Read(ctx, leader.Endpoint)
	if err != nil {
		return nil, err
	}

	r.earlier = r.workIn(data)
	return data, nil
}

// workIn returns the change that an encoded journal describes.
func (r *Rollout) workIn(data []byte) []unfinished.Work {
	var members []membership.Listed
	for _, m := range r.seen.Listed() {
		members = append(members, m.Listed)
	}
	return unfinished.OfChange(data, r.seen.ClusterID, members)
}

// resumeCommand returns the command line that would resume the current change, or "" if nothing changes.
func (r *Rollout) resumeCommand() string {
	data, _ := json.Marshal(r.journal) // ignore the error: writeJournal encodes the same value, and reports it
	work := r.workIn(data)
	if len(work) == 0 {
		return ""
	}
	return work[0].Continue
}

// resume loads the journal of an interrupted change.
//
// Any etcd client can write the journal, so resume does not trust it. A forged entry for a new host would get that host
// the secrets of the etcdha service. resume therefore accepts a new host only if the cluster has a member with exactly the
// host's peer URLs. A new host without such a member is cleaned up, unless the current plan adds it again.
func (r *Rollout) resume(data []byte) error {
	j := &r.journal
	if err := json.Unmarshal(data, j); err != nil && data != nil {
		return fail.WithHint(fmt.Errorf("key %s: %w", membership.RolloutKey, err), "delete it: %s", unfinished.DeleteChange)
	}
	if j.ClusterID != r.seen.ClusterID {
		*j = journal{ClusterID: r.seen.ClusterID}
	}

	j.IsTarget = false
	j.Unconfirmed = nil
	j.SkipsApiservers = r.Apiservers == nil
	if r.Apiservers != nil {
		j.Unconfirmed = slices.Clone(r.Apiservers.Excused)
	}

	j.Departures = slices.DeleteFunc(j.Departures, func(d *departure) bool { return d == nil })
	j.Arrivals = slices.DeleteFunc(j.Arrivals, func(a *arrival) bool {
		if a == nil {
			return true
		}

		m := r.seen.MemberAt(a.PeerURLs)
		a.ID = 0
		if m == nil {
			j.Departures = append(j.Departures, &departure{place: a.place})
			return true
		}

		a.Name = cmp.Or(m.Name, a.Name)
		recordedURLs := slices.Sorted(slices.Values(a.PeerURLs))
		actualURLs := slices.Sorted(slices.Values(m.PeerURLs))
		return !slices.Equal(recordedURLs, actualURLs)
	})

	return nil
}

// writeJournal saves the journal in etcd, or deletes the key if the journal is empty. During an alarm it does nothing
// and succeeds, because etcd refuses writes and the change may be needed to end the alarm.
func (r *Rollout) writeJournal(ctx context.Context) (err error) {
	leader := r.seen.Member(r.seen.Leader)
	switch {
	case len(r.seen.Alarms) > 0:
		return nil
	case leader == nil:
		return errNoLeader
	case !r.IsUnfinished():
		return r.Store.Write(ctx, leader.Endpoint, nil)
	case r.unmark == nil:
		hosts := len(r.journal.Arrivals) + len(r.journal.Departures)
		until := r.Now().Add(time.Duration(hosts) * max(r.Wait, membership.DefaultWait))

		r.unmark, err = r.Store.Mark(ctx, append([]string{leader.Endpoint}, r.voters()...), r.Session.Holder.Operator, until)
		if err != nil {
			return err
		}
	}

	r.journal.Since = r.Session.Holder.Since
	data, err := json.Marshal(r.journal)
	if err != nil {
		return err
	}
	return r.Store.Write(ctx, leader.Endpoint, data)
}

// merge updates the journal for a new plan. It keeps the entries whose membership steps are already done, and adds the
// members that the plan adds or removes.
func (r *Rollout) merge(plan []membership.Planned) {
	j := &r.journal
	isSetUp := make(map[string]bool) // keyed by address
	isNew := make(map[string]bool)   // keyed by address
	r.keepMembers(plan)

	j.Departures = slices.DeleteFunc(j.Departures, func(d *departure) bool {
		isSetUp[d.Address()] = d.IsSetUp
		isNew[d.Address()] = d.IsNew
		isPlanned := func(p membership.Planned) bool { return d.Address() == addressOf(p.Step.PeerURLs) }
		return r.seen.Member(d.ID) != nil || d.ID == 0 && slices.ContainsFunc(plan, isPlanned)
	})

	j.Arrivals = slices.DeleteFunc(j.Arrivals, func(a *arrival) bool {
		isSetUp[a.Address()] = a.IsSetUp
		isNew[a.Address()] = true
		m := r.seen.MemberAt(a.PeerURLs)
		isIdle := m != nil && m.Learner && m.Status == nil
		if isIdle && !slices.ContainsFunc(plan, func(p membership.Planned) bool { return p.Step.ID == m.ID }) {
			r.leaveToUser("the learner of %s does not run; to remove it: %s", a.Name, advice.OfHost(a.IsNode).Remove(m.ID.String()))
		}
		return m == nil || isIdle
	})

	for _, p := range plan {
		s := p.Step
		at := place{Place: unfinished.Place{Name: s.Name, PeerURLs: s.PeerURLs, Destination: r.destinations[s.Name], IsNode: r.WholeNodes}}
		hasSameURLs := func(a *arrival) bool { return slices.Equal(a.PeerURLs, s.PeerURLs) }
		isArrival := slices.Contains([]quorum.Kind{quorum.AddLearner, quorum.Heal, quorum.Promote}, s.Kind)

		switch m := r.seen.Member(s.ID); {
		case s.Kind == quorum.Remove && m != nil:
			at.ID = s.ID
			at.IsSetUp = isSetUp[at.Address()]
			hadMember := slices.ContainsFunc(j.Departures, func(d *departure) bool { return d.Address() == at.Address() })
			d := &departure{place: at, ClientURLs: m.ClientURLs, IsNew: m.Learner && isNew[at.Address()] && !hadMember}
			j.Departures = append(j.Departures, d)
			j.Arrivals = slices.DeleteFunc(j.Arrivals, hasSameURLs)
		case isArrival && !slices.ContainsFunc(j.Arrivals, hasSameURLs):
			at.IsSetUp = isSetUp[at.Address()]
			j.Arrivals = append(j.Arrivals, &arrival{place: at, isPending: m == nil || m.Status == nil})
		}
	}
}

// keepMembers cancels each removal that an interrupted command began and that the new plan does not include. The member
// that now stays is recorded as if it were being added. As a result, its host gets the etcdha service back, and the
// apiservers use the member again.
func (r *Rollout) keepMembers(plan []membership.Planned) {
	j := &r.journal
	for _, d := range j.Departures {
		m := r.seen.Member(d.ID)
		isRemoved := func(p membership.Planned) bool { return p.Step.Kind == quorum.Remove && p.Step.ID == d.ID }
		if m == nil || m.Ghost || slices.ContainsFunc(plan, isRemoved) {
			continue
		}

		r.kept = append(r.kept, uint64(d.ID))
		j.Arrivals = slices.DeleteFunc(j.Arrivals, func(a *arrival) bool { return r.seen.MemberAt(a.PeerURLs) == m })
		if m.Status != nil {
			at := unfinished.Place{Name: m.Name, PeerURLs: m.PeerURLs, Destination: d.Destination, IsNode: d.IsNode, IsKept: true}
			j.Arrivals = append(j.Arrivals, &arrival{place: place{Place: at}})
		}
	}
}

func addressOf(peerURLs []string) string { return unfinished.Place{PeerURLs: peerURLs}.Address() }

// departureFrom returns the member that leaves a host, or nil.
func (r *Rollout) departureFrom(h *machine) *departure {
	for _, d := range r.journal.Departures {
		if d.host == h {
			return d
		}
	}
	return nil
}

// arrivalAt returns the member that is added on a host, or nil.
func (r *Rollout) arrivalAt(h *machine) *arrival {
	for _, a := range r.journal.Arrivals {
		if a.host == h {
			return a
		}
	}
	return nil
}

func (r *Rollout) leaves(id quorum.ID) bool {
	return slices.ContainsFunc(r.journal.Departures, func(d *departure) bool { return d.ID == id })
}
