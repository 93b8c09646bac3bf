package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/silence"
	"github.com/etcdha/etcdha/membership/quorum"
)

// observer holds the state of an observation in progress.
type observer struct {
	reader  Reader
	options ObserveOptions

	clusterID    uint64
	asked        map[string]*answer // by endpoint
	answers      []*answer          // one answer per member, in order of discovery
	foreign      []Foreign
	errs         map[quorum.ID]error // why a listed member did not answer
	bootstrapped []*answer           // members that have bootstrapped their own cluster with this cluster's ids
	duplicates   []*answer           // additional servers that claim the id of a member that already answered
}

// answer collects the responses from one endpoint.
type answer struct {
	endpoint string
	id       quorum.ID // the member that answered
	status   *Status   // the most recent status
	err      error     // error of the most recent status request

	list    *List // the member's local copy of the member list
	listErr error
	linear  *List // the linearizable list, read through this member
	cutOff  error // why the linearizable list could not be read

	caughtUp bool
}

// each calls f concurrently for all answers. Each call gets its own timeout.
func (l *observer) each(ctx context.Context, answers []*answer, f func(context.Context, *answer)) {
	var wg fail.Group
	for _, a := range answers {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, l.options.Timeout)
			defer cancel()
			f(ctx, a)
		})
	}
	wg.Wait()
}

// ask queries the endpoints that were not queried before, and returns their answers.
func (l *observer) ask(ctx context.Context, endpoints []string) []*answer {
	var unasked []string
	for _, endpoint := range endpoints {
		if l.asked[endpoint] == nil && !slices.Contains(unasked, endpoint) {
			unasked = append(unasked, endpoint)
		}
	}

	var answers []*answer
	for _, r := range etcdclient.AskAll(ctx, unasked, l.query, l.hasEnough) {
		a := r.Value
		if r.Err != nil {
			a = &answer{endpoint: r.Endpoint, err: r.Err}
		}
		l.asked[r.Endpoint] = a
		answers = append(answers, a)
	}

	if l.options.TryPeers {
		l.explainTimeouts(ctx, answers)
	}

	return answers
}

// query returns the first answer of an endpoint.
func (l *observer) query(ctx context.Context, endpoint string) (*answer, error) {
	ctx, cancel := context.WithTimeout(ctx, l.options.Timeout)
	defer cancel()

	a := &answer{endpoint: endpoint}
	l.identify(ctx, a)
	if a.err == nil && a.status.Leader == 0 && l.options.OnNoLeader != nil {
		l.options.OnNoLeader(a.status.ClusterID)
	}
	return a, a.err
}

// hasEnough reports whether the observation may go on without the missing replies; see [ObserveOptions.SkipsStragglers].
func (l *observer) hasEnough(replies []etcdclient.Reply[*answer]) bool {
	if !l.options.SkipsStragglers {
		return false
	}

	answers := slices.Clone(l.answers)
	for _, r := range replies {
		if r.Err == nil {
			answers = append(answers, r.Value)
		}
	}
	return slices.ContainsFunc(answers, func(a *answer) bool {
		return a.status.Leader == a.id && a.list != nil && etcdclient.AreMissingAmong(replies, a.list.ClientURLs())
	})
}

// identify finds out which member answers at an endpoint. It reads the member list first, and requests the status only from
// a listed member, because etcd panics if a removed member is asked for its status.
func (l *observer) identify(ctx context.Context, a *answer) {
	list, err := l.reader.Members(ctx, a.endpoint, false)
	if _, proxy := errors.AsType[*proxyError](err); proxy {
		a.err = err
		return
	}
	if err == nil && !list.has(list.MemberID) {
		a.err = fail.WithHint(fmt.Errorf("%s: member %s was removed from the cluster", a.endpoint, list.MemberID),
			"pass the client URLs of the current members")
		return
	}

	l.refresh(ctx, a)
	switch {
	case a.err != nil:
	case err != nil:
		a.id = a.status.MemberID
		a.listErr = err
	case list.MemberID != a.status.MemberID: // the two requests reached different members
		a.status = nil
		a.err = errProxy(a.endpoint)
	default:
		a.id = a.status.MemberID
		a.list = &list
	}
}

func (l *List) has(id quorum.ID) bool {
	return slices.ContainsFunc(l.Members, func(m Listed) bool { return m.ID == id })
}

// ClientURLs returns the client URLs of all members.
func (l *List) ClientURLs() (urls []string) {
	for _, m := range l.Members {
		urls = append(urls, m.ClientURLs...)
	}
	return urls
}

func (l *observer) refresh(ctx context.Context, a *answer) {
	status, err := l.reader.Status(ctx, a.endpoint)
	if err == nil && a.id != 0 && status.MemberID != a.id {
		err = &OtherMemberError{a.endpoint, status.MemberID}
	}

	a.status = &status
	a.err = err
	if err != nil {
		a.status = nil
	}
}

func (l *observer) askSeeds(ctx context.Context) error {
	answers := l.ask(ctx, slices.DeleteFunc(slices.Clone(l.options.Endpoints), l.isRemovedEndpoint))

	l.clusterID = l.options.ClusterID
	for _, a := range answers {
		if a.err == nil && l.clusterID == 0 {
			l.clusterID = a.status.ClusterID
		}
	}

	if len(answers) == 0 {
		return errors.New("no endpoints")
	}

	l.record(answers)
	switch {
	case len(l.answers) > 0:
		return nil
	case len(l.foreign) > 0:
		f := l.foreign[0]
		return fail.WithHint(fail.Unsafef("no member of the expected cluster (id %x) is responding; %s belongs to another cluster, with id %x",
			l.clusterID, f.Endpoint, f.ClusterID),
			"stop any etcd that bootstrapped a cluster of its own, and pass the endpoints of running members")
	}
	return l.noAnswerError(ctx, answers)
}

func (l *observer) isRemovedEndpoint(endpoint string) bool {
	for _, endpoints := range l.options.removed {
		if slices.Contains(endpoints, endpoint) {
			return true
		}
	}
	return false
}

// record stores one answer for each member of this cluster. It separately stores the answers of other clusters and of
// servers with a duplicate id.
func (l *observer) record(answers []*answer) {
	for _, a := range answers {
		switch {
		case a.err != nil:
		case a.status.ClusterID != l.clusterID:
			l.foreign = append(l.foreign, Foreign{a.endpoint, a.status.ClusterID, a.status.Revision, a.status.RaftTerm})
		case l.answerOf(a.id) == nil:
			l.answers = append(l.answers, a)
		case a.isDuplicateOf(l.answerOf(a.id)):
			l.duplicates = append(l.duplicates, a)
		}
	}
}

func (l *observer) answerOf(id quorum.ID) *answer {
	if i := slices.IndexFunc(l.answers, func(a *answer) bool { return a.id == id }); i >= 0 {
		return l.answers[i]
	}
	return nil
}

// discover asks the listed members that have not answered yet. It returns false if it
// had no new endpoint to ask.
func (l *observer) discover(ctx context.Context) bool {
	var endpoints []string
	missing := l.missing()
	for _, listed := range missing {
		endpoints = append(endpoints, listed.ClientURLs...)
	}

	answers := l.ask(ctx, endpoints)
	l.record(answers)

	for _, listed := range missing {
		if l.answerOf(listed.ID) == nil {
			l.errs[listed.ID] = l.whyUnreachable(listed)
		}
	}

	return len(answers) > 0
}

// retryMissing repeats the query to each member that has not answered. It is needed if quorum came back during the
// observation, because the returning members were queried before they were up.
func (l *observer) retryMissing(ctx context.Context) {
	ctx = silence.With(ctx, silence.Policy{}) // the earlier waits say nothing about a member that has just come back

	for _, listed := range l.missing() {
		for _, endpoint := range listed.ClientURLs {
			delete(l.asked, endpoint)
		}
	}

	for l.discover(ctx) {
	}
}

// missing returns the members that appear in any member list but have not answered.
func (l *observer) missing() []Listed {
	var missing []Listed
	for _, a := range l.answers {
		if a.list == nil {
			continue
		}

		for _, listed := range a.list.Members {
			if l.answerOf(listed.ID) == nil && l.options.removed[listed.ID] == nil && !l.isBootstrapped(listed.ID) {
				missing = append(missing, listed)
			}
		}
	}
	return missing
}

// whyUnreachable returns why a member did not answer at any of its client URLs.
func (l *observer) whyUnreachable(listed Listed) error {
	for _, endpoint := range listed.ClientURLs {
		a := l.asked[endpoint]
		switch {
		case a == nil:
		case a.err != nil:
			return a.err
		case a.status.ClusterID != l.clusterID:
			return errForeignServer(endpoint, a.status.ClusterID)
		case a.id != listed.ID:
			return &OtherMemberError{endpoint, a.id}
		}
	}

	// Check whether a server of another cluster runs on the host in the member's peer URLs. Client URLs cannot be
	// compared: a member that has bootstrapped its own cluster does not publish its client URLs in this cluster.
	for _, f := range l.foreign {
		isForeignHost := func(host string) bool { return slices.Contains(etcdclient.Hosts(f.Endpoint), host) }
		if slices.ContainsFunc(etcdclient.Hosts(listed.PeerURLs...), isForeignHost) {
			return errForeignServer(f.Endpoint, f.ClusterID)
		}
	}

	return errNeverStarted
}

func errForeignServer(endpoint string, clusterID uint64) error {
	return &foreignServerError{endpoint, fmt.Sprintf("the etcd at this URL belongs to another cluster, %x", clusterID)}
}

// lookUpHosts finds the hosts of client URLs that cannot be resolved.
func (l *observer) lookUpHosts(ctx context.Context, o *Observation) {
	if l.options.LookupHost == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, l.options.Timeout)
	defer cancel()

	var wg fail.Group
	for i := range o.Members {
		m := &o.Members[i]
		wg.Go(func() {
			urls := slices.DeleteFunc(slices.Clone(m.ClientURLs), etcdclient.IsSocket)
			for _, host := range etcdclient.Hosts(urls...) {
				if net.ParseIP(host) != nil {
					continue
				}
				if _, err := l.options.LookupHost(ctx, host); err != nil {
					m.Unresolved = append(m.Unresolved, host)
				}
			}
		})
	}
	wg.Wait()
}
