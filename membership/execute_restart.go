package membership

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// After a member's peer URLs are updated, the cluster is not changed further until that member uses them.
//
// A running etcd does not notice the update. The other members keep their existing connections, so the member looks
// healthy even if the new URLs are wrong. If several members got wrong URLs in turn, the next network interruption
// would cost quorum.
//
// This host may see neither the member's settings nor its peer port. The update is therefore recorded in etcd, and a
// repeated command judges it as the first one did.

// startTimer is a [Client] that can report when the etcd at an endpoint started. The zero time means unknown.
type startTimer interface {
	StartTime(ctx context.Context, endpoint string) time.Time
}

func (r *run) startTime(ctx context.Context, id quorum.ID) time.Time {
	client, ok := r.Client.(startTimer)
	m := r.last.member(id)
	if !ok || m == nil || m.Endpoint == "" {
		return time.Time{}
	}
	return client.StartTime(ctx, m.Endpoint)
}

// startTimeTolerance is how much the reported start time of one process may vary. A process derives its start time from
// the host's boot time, which shifts when the clock is corrected.
const startTimeTolerance = 2 * time.Second

// recordUpdate records a step that gives a member new peer URLs. It comes before the step, so that no crash can leave an
// update without its record. During an alarm, a forced update has neither the lock nor a record.
func (r *run) recordUpdate(ctx context.Context, s Step) error {
	record := UpdateRecord{Member: s.ID, PeerURLs: s.PeerURLs, Started: r.startTime(ctx, s.ID)}
	r.updates = append(r.updates, record)
	if r.lock == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return r.Client.RecordUpdate(ctx, r.last.leaderEndpoint(), record)
}

// readUpdates sets r.updates. If the leader fails to answer, the records of an earlier call still apply.
func (r *run) readUpdates(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, AnswerTimeout)
	defer cancel()

	records, err := r.Client.Updates(ctx, r.last.leaderEndpoint())
	switch {
	case err == nil:
		r.updates, r.hasReadUpdates = records, true
	case !r.hasReadUpdates && r.ForceUnsafe == "":
		return fmt.Errorf("find out whether a member has new peer URLs: %w", err)
	}
	return nil
}

// awaitRestarts refuses the steps of a plan that would rely on a member that does not use its peer URLs yet.
func (r *run) awaitRestarts(ctx context.Context, plan []Planned) error {
	o := r.last
	if len(plan) == 0 || !o.HasQuorum || o.Leader == 0 {
		return nil
	}

	if err := r.readUpdates(ctx); err != nil {
		return err
	}
	o.refuseUpdatesBesideClosedPorts(plan)

	for _, record := range r.updates {
		m := o.member(record.Member)
		isInEffect := m != nil && sameURLs(m.PeerURLs, record.PeerURLs)
		if isInEffect && !r.usesPeerURLs(ctx, m, record) {
			o.refuseUntilRestart(plan, m)
			r.forgetSettings()
		} else if r.lock != nil {
			r.forgetUpdate(ctx, record)
		}
	}
	return nil
}

// usesPeerURLs reports whether a member has taken up the peer URLs of an update. It uses the best evidence that this host
// has: the peer port, then the member's settings, and at last the time of its start.
func (r *run) usesPeerURLs(ctx context.Context, m *Member, record UpdateRecord) bool {
	if m.Status == nil || r.last.isCutOff(m) {
		return false
	}

	advertised := etcdflags.Values(m.Status.Flags, "initial-advertise-peer-urls")
	if m.acceptsPeers() || sameURLs(advertised, m.PeerURLs) {
		return true
	}

	listens := etcdflags.Values(m.Status.Flags, "listen-peer-urls")
	hasOldSettings := len(advertised) > 0 && !shareURL(listens, listenURLsFor(m.PeerURLs))
	hasRestarted := !record.Started.IsZero() && r.startTime(ctx, m.ID).Sub(record.Started) > startTimeTolerance
	return hasRestarted && !hasOldSettings
}

// isCutOff reports whether m's peer port is closed to the other members too. If m's settings fit its peer URLs, it is
// only a firewall that rejects this host.
func (o *Observation) isCutOff(m *Member) bool {
	return o.hasClosedPort(m) && !fitPeerURLs(m.Status.Flags, m.PeerURLs)
}

// forgetUpdate removes a record that no longer applies. If that fails, the next observation finds the record and tries again.
func (r *run) forgetUpdate(ctx context.Context, record UpdateRecord) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	_ = r.Client.ForgetUpdate(ctx, r.last.leaderEndpoint(), record.Member)
}

// forgetSettings makes the next observation read the settings of the members again, which a restart may have changed.
func (r *run) forgetSettings() {
	if client, ok := r.Client.(interface{ clearCaches() }); ok {
		client.clearCaches()
	}
}

// refuseUntilRestart refuses the first step that has to wait until m has restarted with its new peer URLs. It allows the
// steps that correct these URLs or remove m, and the steps that cannot cost a healthy member.
func (o *Observation) refuseUntilRestart(plan []Planned, m *Member) {
	for i := range plan {
		s := plan[i].Step
		switch {
		case s.ID == m.ID && (s.Kind == quorum.Update || s.Kind == quorum.Remove):
			return
		case s.Kind == quorum.Heal, s.Kind == quorum.MoveLeader:
		case s.Kind == quorum.Remove && !o.isHealthy(s.ID):
		default:
			plan[i].Refusal = nil
			plan[i].Hazard = &Hazard{
				Step: s, Member: m.ID,
				Text:   fmt.Sprintf("%s has new peer URLs, but does not appear to have restarted with them", m.Label()),
				Remedy: advice.Hintf("%s\nthen repeat this command to continue\n%s", restartCommand(m.Label(), m.PeerURLs), outOfReach),
			}
			return
		}
	}
}

// refuseUpdatesBesideClosedPorts refuses to update a member while another does not listen at its peer URL, for example
// after etcdctl member update. Two such members could never connect to each other again.
func (o *Observation) refuseUpdatesBesideClosedPorts(plan []Planned) {
	closed := o.filter(o.isCutOff)
	for i := range plan {
		p := &plan[i]
		m := o.member(p.Step.ID)
		isUpdate := p.Step.Kind == quorum.Update && m != nil

		switch {
		case isUpdate && (o.isCutOff(m) || m.movedTo != ""), p.Destructive():
			closed = slices.DeleteFunc(closed, func(other *Member) bool { return other == m })
		case isUpdate && len(closed) > 0 && p.Refused() == nil:
			f := o.closedPortFinding(closed[0])
			p.Hazard = &Hazard{Step: p.Step, Member: closed[0].ID, Text: f.Text, Remedy: f.Remedy}
		}
	}
}

// restartCommand returns the command that restarts a member with new peer URLs.
func restartCommand(name string, peerURLs []string) advice.Command {
	return installer.Set(name, peerSettings(peerURLs)...)
}

// peerSettings returns the etcd settings for new peer URLs. etcd cannot listen on a host name, so it listens on 0.0.0.0 instead.
func peerSettings(peerURLs []string) []string {
	listens := peerURLs
	if slices.ContainsFunc(etcdclient.Hosts(peerURLs...), func(host string) bool { return net.ParseIP(host) == nil }) {
		listens = urlsAt(peerURLs, "0.0.0.0")
	}
	return []string{"listen-peer-urls=" + strings.Join(listens, ","), "initial-advertise-peer-urls=" + strings.Join(peerURLs, ",")}
}
