package rollout

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

// RecordMembers writes the current member list, as a [host.MemberRecord], on the hosts of all current, new and leaving
// members. Call it after each step, because a disaster can happen in the middle of a change. If a host cannot be written
// to, RecordMembers only prints the error, because a recovery needs the record from just one host.
func (r *Rollout) RecordMembers(ctx context.Context, seen *membership.Observation) {
	var leaving []membership.Listed
	for _, d := range r.journal.Departures {
		leaving = append(leaving, membership.Listed{ID: d.ID, Name: d.Name, PeerURLs: d.PeerURLs, ClientURLs: d.ClientURLs})
	}
	record := host.NewMemberRecord(seen, leaving...)

	for _, h := range r.hosts {
		isInvolved := slices.Contains(r.staying, h) || r.arrivalAt(h) != nil || r.departureFrom(h) != nil
		if !isInvolved {
			continue
		}

		_, err := provision.RecordMembers.On(ctx, h, record)
		if err != nil && ctx.Err() == nil {
			r.Progress.Done("cannot record the members on " + err.Error())
		}
	}
}
