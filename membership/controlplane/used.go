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

// Foresee returns what a removal of members would wait for, or nil. It changes nothing.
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
		m.Revision = math.MaxInt64 // no apiserver has confirmed a mark that does not exist yet
		marks = append(marks, m)
	}
	return a.stillUsed(endpoints, clusterID, marks), nil
}

// stillUsed returns the apiservers that have not confirmed, since the marks, that they do not use
// the members. It returns nil if all have.
func (a *Apiservers) stillUsed(endpoints []apiserver.Endpoint, clusterID uint64, marks []apiserver.Withdrawal) *membership.StillUsed {
	used := &membership.StillUsed{}
	waiting := make(map[*apiserver.Endpoint]bool)
	for _, mark := range marks {
		isUsed := false
		for i := range endpoints {
			if len(apiserver.Unconfirmed(endpoints[i:i+1], clusterID, mark, a.Excused)) > 0 && a.mayUse(&endpoints[i], clusterID, mark.ID) {
				waiting[&endpoints[i]], isUsed = true, true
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
		if line := a.toDo(e, endpoints, marks); line != "" && !slices.Contains(used.Type, line) {
			used.Type = append(used.Type, line)
		}
	}
	if len(used.Hosts) == 0 {
		return nil
	}
	return used
}

// Lost tells which of the members that are to be removed do not answer. Package membership calls it before
// [Apiservers.Withdraw].
func (a *Apiservers) Lost(members []quorum.ID) { a.lost = members }

// mayUse reports whether an apiserver that has not confirmed could miss a member, now or later.
//
// If the member is lost, no list gets it any more. So the last report counts, however old it is, and an apiserver that does
// not run has nothing to lose. If the member serves, an apiserver that does not run may only be restarting. When it had the
// time for that, it is not waited for, provided that its list has other members.
func (a *Apiservers) mayUse(e *apiserver.Endpoint, clusterID, member uint64) bool {
	r, runs := e.Report, e.Address != ""
	known := r != nil && r.ClusterID == clusterID && len(r.Members) > 0
	if slices.Contains(a.lost, quorum.ID(member)) {
		return runs && (!known || slices.Contains(r.Members, member))
	}
	if !known {
		return true
	}
	key := r.Host + r.File
	since, seen := a.absent[key]
	if runs || !seen {
		since = a.Now()
		a.absent[key] = since // as long as it runs, that is now
	}
	others := slices.ContainsFunc(r.Members, func(id uint64) bool { return !a.marked[quorum.ID(id)] })
	return !others || a.Now().Sub(since) < apiserver.LockTTL
}

// toDo returns the command for an apiserver that uses one of the members, or "" if its agent does it. The host where it has
// to be typed is in a comment, so that the whole line can be copied.
func (a *Apiservers) toDo(e *apiserver.Endpoint, all []apiserver.Endpoint, marks []apiserver.Withdrawal) string {
	r := e.Report
	if r == nil {
		return "etcdha apiserver rewire --from-members  # on " + e.Label()
	}
	rewire := "etcdha apiserver rewire"
	if slices.ContainsFunc(all, func(o apiserver.Endpoint) bool {
		return r.File != "" && o.Report != nil && o.Report.Host == r.Host && o.Report.File != r.File
	}) {
		rewire += " --file " + text.Quote(r.File) // the host has several apiservers
	}
	stacked := r.Topology == apiserver.Stacked &&
		slices.ContainsFunc(marks, func(w apiserver.Withdrawal) bool { return slices.Contains(r.Members, w.ID) })
	switch {
	case stacked:
		return fmt.Sprintf("%s --topology external  # on %s; or, if that apiserver is being removed too, repeat this command with "+
			"--unconfirmed %s", rewire, e.Label(), text.Quote(r.Host))
	case r.Followed(a.Now()):
		return ""
	case r.Agent:
		return fmt.Sprintf("%s --from-members  # on %s, whose agent has not reported since %s", rewire, e.Label(), r.At.UTC().Format(time.RFC3339))
	}
	return fmt.Sprintf("%s --from-members  # on %s", rewire, e.Label())
}

// FindWithdrawn returns a finding for each member that is withdrawn from the apiservers, by a command
// that waits or by one that was killed.
func FindWithdrawn(ctx context.Context, registry apiserver.Registry, o *membership.Observation) []membership.Finding {
	if !o.HasQuorum {
		return nil
	}
	marks, _, err := registry.Withdrawals(ctx)
	if err != nil {
		return nil // the user may lack the right to read them, and has asked for something else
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
			Remedy: "if that removal has stopped, resume it: " + advice.ByHand.Remove(m.Label()) + "; to keep the member, " +
				"clear the mark: run the same command, and interrupt it while it waits for the kube-apiservers",
		})
	}
	return found
}
