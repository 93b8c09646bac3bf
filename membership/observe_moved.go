package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// Members contact each other at the peer URLs in the member list, regardless of their flags. A member whose host gets a
// new address still reaches the others, and looks healthy. But a new member cannot reach it, and once all hosts have
// moved, no member can reach any other.

// peerDialer is a [Client] that can try peer URLs.
type peerDialer interface {
	Listens(ctx context.Context, peerURL string) bool
}

// findMoved marks the members that have moved to another address. A member has moved if its peer URLs are unreachable,
// but its peer port is open at the address where it serves clients.
func (l *observer) findMoved(ctx context.Context, o *Observation) {
	dialer, ok := l.reader.(peerDialer)
	if !ok || !l.checksPeers() || !o.has(func(m *Member) bool { return o.otherAddress(m) != "" && !m.peer.isOpen }) {
		return
	}

	listens := func(urls []string) bool {
		return slices.ContainsFunc(urls, func(u string) bool { return dialer.Listens(ctx, u) })
	}

	members := o.Listed()
	found := make([]bool, len(members))
	movedTo := make([]string, len(members))
	var wg fail.Group
	for i, m := range members {
		wg.Go(func() {
			found[i] = m.peer.isOpen || listens(m.PeerURLs)
			if host := o.otherAddress(m); !found[i] && host != "" && listens(urlsAt(m.PeerURLs, host)) {
				movedTo[i] = host
			}
		})
	}
	wg.Wait()

	// If the cluster has quorum but this host reaches no peer URL, do not conclude that the members have moved. They may
	// talk to each other over a network that this host cannot reach.
	if o.HasQuorum && len(members) > 1 && !slices.Contains(found, true) {
		return
	}

	for i, m := range members {
		m.movedTo = movedTo[i]
	}
}

// otherAddress returns the address at which m serves clients, if none of m's peer URLs uses that address. Otherwise it
// returns "".
func (o *Observation) otherAddress(m *Member) string {
	at := etcdclient.Hosts(m.ClientURLs...)
	// Without quorum, a restarted member cannot publish its client URLs, so the listed URLs may be outdated. Use the
	// endpoint at which the member answered.
	if !o.HasQuorum {
		at = etcdclient.Hosts(m.Endpoint)
	}
	at = slices.DeleteFunc(at, ipaddress.IsLoopback)

	named := func(host string) bool { return slices.Contains(etcdclient.Hosts(m.PeerURLs...), host) }
	answersRemotely := m.Status != nil && len(at) > 0
	if !answersRemotely || onlyLoopback(m.PeerURLs) || slices.ContainsFunc(at, named) {
		return ""
	}
	return at[0]
}

// urlsAt returns copies of the URLs with their host replaced.
func urlsAt(old []string, host string) (urls []string) {
	for _, s := range old {
		if u, err := url.Parse(s); err == nil {
			u.Host = net.JoinHostPort(host, u.Port())
			urls = append(urls, u.String())
		}
	}
	return slices.Compact(urls)
}

// outOfReach is the advice for a peer URL that the members can reach, but this host cannot.
var outOfReach = advice.Prose("if the peer URL is unreachable only from this host, repeat the command on the member's host")

// describeMove returns a description of m's move to another address, and the advice that updates its peer URLs.
func (o *Observation) describeMove(m *Member) (what string, remedy advice.Hint) {
	what = fmt.Sprintf("%s is running at %s, but other members still use its peer URL %s, which is unreachable", m.Label(), m.movedTo,
		strings.Join(m.PeerURLs, ","))

	urls := urlsAt(m.PeerURLs, m.movedTo)
	remedy = advice.Update(m.Label(), urls...).Hint()
	if first := o.prerequisite(Update(m.ID.String(), urls)); !first.IsZero() {
		remedy = advice.Hintf("%s\nthen: %s", first, remedy)
	}
	return what, remedy
}

// timeoutExplainer is a [Client] that can find out why an endpoint gives no answer in time.
type timeoutExplainer interface {
	Silence(ctx context.Context, endpoint string, err error) error
}

// explainTimeouts replaces each timeout error in answers with the diagnosed cause.
func (l *observer) explainTimeouts(ctx context.Context, answers []*answer) {
	if finder, ok := l.reader.(timeoutExplainer); ok {
		l.each(ctx, answers, func(ctx context.Context, a *answer) { a.err = finder.Silence(ctx, a.endpoint, a.err) })
	}
}

// noAnswerError returns the combined error when no endpoint answers. It first lists the members that are running but
// still searching for their peers.
func (l *observer) noAnswerError(ctx context.Context, answers []*answer) error {
	if !l.options.TryPeers { // with TryPeers, the timeouts were already explained
		l.explainTimeouts(ctx, answers)
	}

	slices.SortStableFunc(answers, func(a, b *answer) int {
		return trueFirst(errors.Is(a.err, etcdclient.ErrSearching), errors.Is(b.err, etcdclient.ErrSearching))
	})

	var errs []error
	for _, a := range answers {
		errs = append(errs, a.err)
	}
	return errors.Join(errs...)
}
