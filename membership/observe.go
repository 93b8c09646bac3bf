package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// ObserveOptions configure an observation.
type ObserveOptions struct {
	Endpoints []string          // client URLs to start with
	ClusterID uint64            // expected cluster; 0 selects the cluster of the first endpoint that answers
	Zones     map[string]string // zone of each member, by member name
	Timeout   time.Duration     // time limit for each answer and for catching up; defaults to AnswerTimeout
	Now       func() time.Time

	// Sleep waits between two polls of a member that is behind. It defaults to a real timer.
	Sleep func(context.Context, time.Duration) error

	// LookupHost resolves the hosts of client URLs, to find URLs that clients cannot use. If it is nil, hosts
	// are not resolved.
	LookupHost func(ctx context.Context, host string) ([]string, error)

	// LeadsHere reports whether a URL leads to this host. The advice for a member that is down then does not guess that
	// this host is off. If it is nil, no member counts as being on this host.
	LeadsHere func(ctx context.Context, url string) bool

	// TryPeers enables test connections to peer URLs, to diagnose members that do not answer or may have moved. etcd
	// logs each such connection, so do not set TryPeers for repeated observations.
	TryPeers bool

	// SkipsStragglers ends the wait for other members soon after the leader has answered. A slow member is then reported as down.
	// Do not use such an observation to judge or change the members.
	SkipsStragglers bool

	// OnNoLeader is called as soon as a member reports that it has no leader, so that the caller can use the wait for the other
	// members. It may be called several times, and concurrently. It must not block, and may be nil.
	OnNoLeader func(clusterID uint64)

	// Earlier is the previous result if the caller observes the cluster repeatedly. On the first call, pass an empty
	// Observation. If Earlier is not nil, or if TryPeers is set, Observe tests the peer URLs to check whether the members
	// would rejoin after a restart. A peer URL that worked in Earlier is tested again only after an hour.
	Earlier *Observation

	// removed holds the endpoints of removed members, which must not be queried anymore.
	removed map[quorum.ID][]string
}

// pollInterval is the time between two polls within an observation. It is short compared with the time that a member
// gets to catch up.
const pollInterval = 100 * time.Millisecond

// Observe returns the current state of a cluster. It observes the cluster with o.ClusterID, or else the cluster of the
// first endpoint that answers. It queries the given endpoints and every member in their member lists.
//
// Observe needs no quorum. With quorum, it takes the members from the linearizable list. Without quorum, it uses the
// list of the member with the newest raft log. The observation also includes each member's own list.
//
// It returns an error if no endpoint answers or no member returns a list, and an unsafe error if only other clusters answer.
func Observe(ctx context.Context, r Reader, o ObserveOptions) (*Observation, error) {
	if o.Timeout == 0 {
		o.Timeout = AnswerTimeout
	}
	if o.Sleep == nil {
		o.Sleep = timer.Sleep
	}

	l := &observer{reader: r, options: o, asked: make(map[string]*answer), errs: make(map[quorum.ID]error)}
	seen, err := l.observe(ctx)
	if ctxErr := ctx.Err(); ctxErr != nil { // report the cancellation, not the request errors that it caused
		err = ctxErr
	}
	if err != nil {
		return nil, fmt.Errorf("observe cluster: %w", err)
	}
	return seen, nil
}

func (l *observer) observe(ctx context.Context) (*Observation, error) {
	at := l.options.Now()

	// Query the given endpoints, and then all members that their lists name.
	if err := l.askSeeds(ctx); err != nil {
		return nil, err
	}
	for l.discover(ctx) {
	}
	l.excludeBootstrapped()

	earlier := l.revisions()
	list, linearizable := l.chooseList(ctx)
	if list == nil {
		var errs []error
		for _, a := range l.answers {
			errs = append(errs, a.listErr)
		}

		// A learner has no list, so the reason may be that the voters are down.
		for _, endpoint := range l.options.Endpoints {
			if a := l.asked[endpoint]; a != nil {
				errs = append(errs, a.err)
			}
		}
		return nil, errors.Join(errs...)
	}

	// A linearizable member list proves that the cluster has quorum now. If a member reported no leader a moment ago,
	// quorum has just come back, so query the members again that did not answer.
	if linearizable && slices.ContainsFunc(l.answers, func(a *answer) bool { return a.status.Leader == 0 }) {
		l.retryMissing(ctx)
		l.excludeBootstrapped()
	}

	o := &Observation{At: at, ClusterID: l.clusterID, HasQuorum: linearizable, Foreign: l.foreign, isSplit: len(l.duplicates) > 0}
	o.Conflict = cmp.Or(l.describeSplit(), l.describeBootstrapped(list, earlier), l.conflict())
	if linearizable {
		o.Leader, o.Committed = l.waitCaughtUp(ctx, list)
	}

	for _, a := range l.answers {
		if a.list != nil {
			o.Lists = append(o.Lists, *a.list)
		}
	}

	o.Alarms = l.alarms(o.Leader, list)
	if !o.Alarmed(Corrupt) { // during a CORRUPT alarm, hashes are compared instead of revisions
		o.diverged = l.findDivergence(ctx, list, earlier)
	}

	for _, listed := range list.Members {
		o.Members = append(o.Members, l.member(listed, o))
	}
	l.addGhosts(o)

	// Add the details that need further requests.
	o.servesKubernetes = l.servesKubernetes(ctx, o)
	o.setCommands(o.commands)
	l.readKeys(ctx, o)
	l.findConnected(ctx, o)
	l.probePeers(ctx, o)
	l.findMoved(ctx, o)
	l.lookUpHosts(ctx, o)
	l.findDownHere(ctx, o)

	o.endpoints = make(map[quorum.ID][]string)
	for endpoint, a := range l.asked {
		o.endpoints[a.id] = append(o.endpoints[a.id], endpoint)
	}

	return o, nil
}

// alarms returns the alarms that the leader and the up-to-date members report. A member that is behind or was removed
// may still report old alarms. If no leader answers, the alarms of all listed members are returned.
func (l *observer) alarms(leader quorum.ID, list *List) []Alarm {
	var alarms []Alarm
	for _, a := range l.answers {
		current := a.caughtUp || a.id == leader
		if leader == 0 {
			current = slices.ContainsFunc(list.Members, func(m Listed) bool { return m.ID == a.id })
		}
		if current && a.status != nil {
			alarms = append(alarms, a.status.Alarms...)
		}
	}

	slices.SortFunc(alarms, compareAlarms)
	return slices.Compact(alarms)
}

func compareAlarms(a, b Alarm) int {
	return cmp.Or(cmp.Compare(a.MemberID, b.MemberID), cmp.Compare(a.Type, b.Type))
}

// errNeverStarted is the error of a member without client URLs.
var errNeverStarted = errors.New("its etcd has never started")

// member returns the observed state of a listed member.
func (l *observer) member(listed Listed, o *Observation) Member {
	m := Member{Listed: listed, Zone: l.options.Zones[listed.Name]}
	for _, alarm := range o.Alarms {
		if alarm.MemberID == listed.ID {
			m.Alarms = append(m.Alarms, alarm.Type)
		}
	}

	a := l.answerOf(listed.ID)
	if a == nil {
		m.Err = l.errs[listed.ID]
		if m.Err == nil {
			m.Err = errNeverStarted
		}
		return m
	}

	m.Endpoint = a.endpoint
	m.Status = a.status
	m.Err = a.err
	m.CaughtUp = a.caughtUp
	if m.Status != nil {
		m.Latency = m.Status.Latency
	}

	if m.Err == nil && a.cutOff != nil && o.HasQuorum {
		m.Err = &CutOffError{Endpoint: a.endpoint, Err: a.cutOff}
		m.CaughtUp = false
	}
	return m
}

// addGhosts adds members that answer although the current list does not contain them.
func (l *observer) addGhosts(o *Observation) {
	for _, a := range l.answers {
		if o.Member(a.id) != nil {
			continue
		}

		listed := Listed{ID: a.id}
		if a.list != nil { // the removed member still appears in its own list
			if i := slices.IndexFunc(a.list.Members, func(m Listed) bool { return m.ID == a.id }); i >= 0 {
				listed = a.list.Members[i]
			}
		}

		ghost := l.member(listed, o)
		ghost.Ghost = true
		ghost.CaughtUp = false
		o.Members = append(o.Members, ghost)
	}
}
