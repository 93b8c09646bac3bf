package membership

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// observe observes the cluster. During an election it tries again for a while, since elections end
// by themselves.
func (r *run) observe(ctx context.Context) (*Observation, error) {
	for began := r.Now(); ; {
		o, err := Observe(ctx, r.Client, ObserveOptions{
			Endpoints: r.endpoints(), ClusterID: r.cluster, Zones: r.Zones, Now: r.Now, Sleep: r.Sleep, TryPeers: true, removed: r.removed,
			Earlier: r.last,
		})
		switch {
		case err == nil:
			o.promotesOnOldEtcd = r.PromotesOnOldEtcd
			if err := r.pin(o); err != nil {
				return nil, err
			}

			if !o.isElecting() {
				if compared, err := r.compare(ctx, o); !compared || err != nil {
					return o, err
				}
				continue // observe again, since the comparison may have taken long
			}
		case r.last == nil || ctx.Err() != nil:
			return nil, err
		}

		if r.Now().Sub(began) >= transientTimeout {
			return o, err
		}

		r.reportWaiting("a leader that answers")
		if err := r.Sleep(ctx, retryInterval); err != nil {
			return nil, fmt.Errorf("wait for a leader: %w", err)
		}
	}
}

// compare compares the voters' data during a CORRUPT alarm, and reports whether it ran a new comparison. The alarm blocks
// writes, so the data does not change and an earlier result can be reused. A new comparison is needed once a member is
// available that the earlier result does not cover.
func (r *run) compare(ctx context.Context, o *Observation) (bool, error) {
	if !o.Alarmed(Corrupt) {
		return false, nil
	}

	o.comparison = r.comparison
	if r.comparison.covers(o) {
		return false, nil
	}

	r.reportWaiting("a CORRUPT alarm is active: comparing the data of all members")
	// Only cancellation is an error here. After any other failure, it just remains unknown which data is correct.
	if _, err := AgreeHash(ctx, r.Client, o); ctx.Err() != nil {
		return true, err
	}

	r.comparison = o.comparison
	return true, nil
}

// pin records the observation, and restricts all later observations of the run to the same cluster id. It returns an error
// if the endpoints belong to two clusters, for example because a new etcd has bootstrapped a separate cluster. It also
// returns an error if the observed cluster cannot be changed safely.
func (r *run) pin(o *Observation) error {
	if r.cluster == 0 {
		for _, f := range o.Foreign {
			if slices.Contains(r.Endpoints, f.Endpoint) {
				return fail.WithHint(fail.Usagef("the endpoints belong to two clusters: %s is in cluster %x, and others are in cluster %x", f.Endpoint,
					f.ClusterID, o.ClusterID),
					"pass the endpoints of only one cluster. %s shows which endpoints belong together", advice.MemberStatus)
			}
		}
	}

	r.last = o
	r.cluster = o.ClusterID

	if o.isSplit {
		return fail.WithHint(fail.Unsafef("%s", o.Conflict), "%s", o.splitRemedy())
	}
	if o.Conflict != "" {
		return fail.WithHint(fail.Unsafef("%s", o.Conflict),
			"stop the etcd that lost its data and bootstrapped a new cluster (it usually lists fewer members), then replace that member")
	}
	if o.localOnly {
		return errLocalOnly
	}
	return nil
}

// lostQuorum returns the error for a goal that seems to be reached while quorum is lost. Without quorum, the member
// lists may be stale.
func lostQuorum(o *Observation) error {
	refusal := &quorum.Refusal{Reason: quorum.NoQuorum, State: o.State()}
	return withRemedy(fail.As(fail.ErrUnsafe, &unknownError{refusal}), Planned{Refusal: refusal})
}

// unknownError means that quorum is lost, so it is unknown whether the goal is reached.
type unknownError struct{ refusal *quorum.Refusal }

func (*unknownError) Error() string {
	return "quorum is lost, so the remaining steps cannot be determined"
}

func (e *unknownError) Unwrap() error { return e.refusal }

func (r *run) reportWaiting(why string) {
	var s Step
	if len(r.reported) > 0 {
		s = r.reported[0]
	}
	r.Reporter.Waiting(s, advice.Prose(why))
}

// endpoints returns the configured endpoints, plus the members' endpoints from the last observation. The configured
// endpoints alone are not enough, because the run may remove their members.
func (r *run) endpoints() []string {
	endpoints := slices.Clone(r.Endpoints)
	if r.last == nil {
		return endpoints
	}

	for _, endpoint := range r.memberEndpoints() {
		if !slices.Contains(endpoints, endpoint) {
			endpoints = append(endpoints, endpoint)
		}
	}
	return endpoints
}

// memberEndpoints returns the members' endpoints from the last observation. The lock is taken only through these
// endpoints. Any other endpoint may lead to a different cluster, and a lock there would not stop other operators.
func (r *run) memberEndpoints() []string {
	var endpoints []string
	for _, m := range r.last.Listed() {
		if m.Endpoint != "" {
			endpoints = append(endpoints, m.Endpoint)
		}
	}
	return endpoints
}

// isElecting reports whether there is no leader although a majority of the voters answers.
func (o *Observation) isElecting() bool {
	if o.HasQuorum && o.Leader != 0 {
		return false
	}

	voters := o.count(func(m *Member) bool { return !m.Learner })
	return o.count(func(m *Member) bool { return !m.Learner && m.Status != nil }) >= quorum.Majority(voters)
}

// leaderEndpoint returns the endpoint to send changes to. It prefers the leader, which knows the state of its
// connections to all members. A forced step may run without a leader, and then uses any voter that answers.
func (o *Observation) leaderEndpoint() string {
	m := o.member(o.Leader)
	if m == nil {
		m = o.find(func(m *Member) bool { return m.Endpoint != "" && !m.Learner })
	}

	if m == nil {
		return ""
	}
	return m.Endpoint
}

// tookEffect reports whether a step has taken effect, according to the linearizable list of the cluster.
func (o *Observation) tookEffect(s Step) bool {
	m := o.member(s.ID)
	switch {
	case !o.HasQuorum:
		return false
	case s.Kind == quorum.AddLearner:
		return o.withPeerURLs(s.PeerURLs) != nil
	case s.Kind == quorum.Remove:
		return m == nil
	case m == nil:
		return false
	case s.Kind == quorum.Promote:
		return !m.Learner
	case s.Kind == quorum.Update:
		return sameURLs(m.PeerURLs, s.PeerURLs)
	}
	return o.Leader == s.ID
}

// sameSteps reports whether two lists of steps are equal. The id 0 matches any id, because a new member has no id until
// it is added.
func sameSteps(a, b []Step) bool {
	return slices.EqualFunc(a, b, func(a, b Step) bool {
		sameMember := a.ID == b.ID || a.ID == 0 || b.ID == 0
		return a.Kind == b.Kind && sameMember && sameURLs(a.PeerURLs, b.PeerURLs)
	})
}
