package controlplane

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Foresee returns the apiservers that a removal of members would wait for, or nil. It writes nothing.
func (a *Apiservers) Foresee(ctx context.Context, clusterID uint64, members []membership.Listed) (*membership.StillUsed, error) {
	if len(members) == 0 {
		return nil, nil
	}

	endpoints, err := a.endpoints(ctx)
	if err != nil || len(endpoints) == 0 {
		return nil, err
	}

	marks, err := a.marks(ctx, members)
	if err != nil {
		return nil, err
	}
	for _, m := range a.unmarked(members, marks) {
		// This member is not yet marked for removal, so simulate its mark. Give the mark the highest possible revision, so
		// that no apiserver appears to have confirmed it.
		m.Revision = math.MaxInt64
		marks = append(marks, m)
	}

	return a.stillUsed(endpoints, clusterID, marks), nil
}

// stillUsed returns the apiservers that have not yet confirmed that they stopped using the marked members. It returns
// nil if all apiservers have confirmed.
func (a *Apiservers) stillUsed(endpoints []apiserver.Endpoint, clusterID uint64, marks []apiserver.Withdrawal) *membership.StillUsed {
	used := &membership.StillUsed{}
	waiting := make(map[*apiserver.Endpoint]bool)

	for _, mark := range marks {
		isUsed := false
		for i := range endpoints {
			if len(apiserver.Unconfirmed(endpoints[i:i+1], clusterID, mark, a.Excused)) > 0 && a.mayUse(&endpoints[i], clusterID, mark.ID) {
				waiting[&endpoints[i]] = true
				isUsed = true
			}
		}
		if isUsed {
			used.Members = append(used.Members, mark.Name)
		}
	}

	for i := range endpoints {
		e := &endpoints[i]
		if !waiting[e] {
			continue
		}

		if label := e.Label(); !slices.Contains(used.Hosts, label) {
			used.Hosts = append(used.Hosts, label)
		}
		if command := a.rewireCommand(e, endpoints, marks); command != "" && !slices.Contains(used.Type, command) {
			used.Type = append(used.Type, command)
		}
	}

	if len(used.Hosts) == 0 {
		return nil
	}
	return used
}

// Lost records which of the members to be removed are down. Package membership calls it before [Apiservers.Withdraw].
func (a *Apiservers) Lost(members []quorum.ID) { a.lost = members }

// mayUse reports whether an apiserver may still depend on a member that is to be removed. It is called for an apiserver
// that has not confirmed that it stopped using the member.
//
// If the member is down, no apiserver will add the member to its server list. So the apiserver's last reported list is
// reliable, however old it is. And a stopped apiserver cannot be affected by the removal.
//
// If the member is up, even a stopped apiserver may depend on it, because that apiserver may just be restarting. mayUse
// disregards a stopped apiserver only if it has been down for [apiserver.LockTTL] and its list also has other members.
func (a *Apiservers) mayUse(e *apiserver.Endpoint, clusterID, member uint64) bool {
	r := e.Report
	isRunning := e.Address != ""
	known := r != nil && r.ClusterID == clusterID && len(r.Members) > 0

	if slices.Contains(a.lost, quorum.ID(member)) {
		return isRunning && (!known || slices.Contains(r.Members, member))
	}
	if !known {
		return true
	}

	key := r.Host + r.File
	since, seen := a.absent[key]
	if isRunning || !seen {
		since = a.Now()
		a.absent[key] = since // the last time that the apiserver was seen running, or else the time of the first check
	}

	others := slices.ContainsFunc(r.Members, func(id uint64) bool { return !a.marked[quorum.ID(id)] })
	return !others || a.Now().Sub(since) < apiserver.LockTTL
}

// rewireCommand returns the command that updates the server list of an apiserver, or "" if an agent does the update. A
// shell comment names the host to run it on, so that the user can copy the whole line.
func (a *Apiservers) rewireCommand(e *apiserver.Endpoint, all []apiserver.Endpoint, marks []apiserver.Withdrawal) advice.Command {
	r := e.Report
	if r == nil {
		return advice.Command("etcdha apiserver rewire --from-members  # on " + e.Label())
	}

	var file string
	isOtherOnSameHost := func(o apiserver.Endpoint) bool {
		return o.Report != nil && o.Report.Host == r.Host && o.Report.File != r.File
	}
	if r.File != "" && slices.ContainsFunc(all, isOtherOnSameHost) {
		file = " --file " + text.Quote(r.File) // the host has several apiservers
	}

	stacked := r.Topology == apiserver.Stacked &&
		slices.ContainsFunc(marks, func(w apiserver.Withdrawal) bool { return slices.Contains(r.Members, w.ID) })
	switch {
	case stacked:
		return advice.Commandf(
			"etcdha apiserver rewire%s --topology external  # on %s; "+
				"or, if that apiserver is being removed too, repeat this command with --unconfirmed %s",
			file, e.Label(), text.Quote(r.Host))
	case r.Followed(a.Now()):
		return ""
	case r.Agent:
		return advice.Commandf("etcdha apiserver rewire%s --from-members  # on %s, whose agent has not reported since %s",
			file, e.Label(), r.At.UTC().Format(time.RFC3339))
	}
	return advice.Commandf("etcdha apiserver rewire%s --from-members  # on %s", file, e.Label())
}

// FindWithdrawn returns a finding for each member that is marked for removal. The command that set the mark is either
// still waiting or was killed.
func FindWithdrawn(ctx context.Context, registry apiserver.Registry, o *membership.Observation) []membership.Finding {
	if !o.HasQuorum {
		return nil
	}

	marks, _, err := registry.Withdrawals(ctx)
	if err != nil {
		return nil // this check is optional, and the user may lack read permission
	}

	var found []membership.Finding
	for _, mark := range marks {
		m := o.Member(quorum.ID(mark.ID))
		if m == nil || m.Ghost {
			continue
		}

		found = append(found, membership.Finding{
			Severity: membership.Notice, Code: finding.Withdrawn, Member: m.Label(),
			Text: fmt.Sprintf("%s was marked for removal by %s at %s. The mark tells kube-apiservers to stop using the member",
				m.Label(), mark.Who, mark.Since.UTC().Format(time.RFC3339)),
			Remedy: withdrawnRemedy(o, m),
		})
	}
	return found
}

func withdrawnRemedy(o *membership.Observation, m *membership.Member) advice.Hint {
	resume := advice.Hintf("resume it: %s", advice.ByHand.Remove(m.Label()))
	if obstacle := o.Obstacle(membership.Remove(m.ID.String())); !obstacle.IsZero() {
		resume = advice.Hintf("%s\nthen %s", obstacle, resume)
	}

	return advice.Hintf("if that removal has stopped, %s; to keep the member, "+
		"clear the mark: run the same command, and interrupt it while it waits for the kube-apiservers", resume)
}
