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
)

// Members look for each other at the peer URLs in the member list, whatever the flags of their etcds say. If the host of one
// gets another address, it still reaches the others, and looks healthy. But a new member does not find it, and once all hosts
// have moved, no member finds another one.

// peerDialer is a [Client] that can try peer URLs.
type peerDialer interface {
	Listens(ctx context.Context, peerURL string) bool
}

// findMoved marks the members whose peer URLs lead nowhere, while somebody listens at the same port of the host at which they
// serve clients. It concludes nothing if this host reaches no member at its peer URLs: peers may have a network of their own.
func (l *look) findMoved(ctx context.Context, o *Observation) {
	dialer, ok := l.r.(peerDialer)
	if !ok || !l.checksPeers() || !o.has(func(m *Member) bool { return o.elsewhere(m) != "" && !m.peer.isOpen }) {
		return
	}
	listens := func(urls []string) bool {
		return slices.ContainsFunc(urls, func(u string) bool { return dialer.Listens(ctx, u) })
	}
	members := o.Listed()
	found, movedTo := make([]bool, len(members)), make([]string, len(members))
	var wg fail.Group
	for i, m := range members {
		wg.Go(func() {
			found[i] = m.peer.isOpen || listens(m.PeerURLs)
			if host := o.elsewhere(m); !found[i] && host != "" && listens(urlsAt(m.PeerURLs, host)) {
				movedTo[i] = host
			}
		})
	}
	wg.Wait()
	if o.HasQuorum && len(members) > 1 && !slices.Contains(found, true) {
		return
	}
	for i, m := range members {
		m.movedTo = movedTo[i]
	}
}

// elsewhere returns the host at which a member serves clients, if its peer URLs have only others.
func (o *Observation) elsewhere(m *Member) string {
	at := etcdclient.Hosts(m.ClientURLs...)
	if !o.HasQuorum { // then those in the list are older than its last start
		at = etcdclient.Hosts(m.Endpoint)
	}
	at = slices.DeleteFunc(at, etcdclient.IsLoopback)
	named := func(host string) bool { return slices.Contains(etcdclient.Hosts(m.PeerURLs...), host) }
	if m.Status == nil || len(at) == 0 || onlyLoopback(m.PeerURLs) || slices.ContainsFunc(at, named) {
		return ""
	}
	return at[0]
}

// urlsAt returns URLs with another host.
func urlsAt(old []string, host string) (urls []string) {
	for _, s := range old {
		if u, err := url.Parse(s); err == nil {
			u.Host = net.JoinHostPort(host, u.Port())
			urls = append(urls, u.String())
		}
	}
	return slices.Compact(urls)
}

// outOfReach is for a host that does not reach the peer URLs, though the members do.
const outOfReach = "if the peer URL is unreachable only from this host, repeat the command on the member's host"

// moved describes a member that has moved, and what to run.
func (m *Member) moved() (what, command string) {
	return fmt.Sprintf("%s is running at %s, but other members still use its peer URL %s, which is unreachable", m.Label(), m.movedTo,
			strings.Join(m.PeerURLs, ",")),
		advice.Update(m.Label(), urlsAt(m.PeerURLs, m.movedTo)...)
}

// silenceFinder is a [Client] that can find out why an endpoint gives no answer in time.
type silenceFinder interface {
	Silence(ctx context.Context, endpoint string, err error) error
}

// findSilence replaces the errors of members that give no answer in time by the reasons.
func (l *look) findSilence(ctx context.Context, answers []*answer) {
	if finder, ok := l.r.(silenceFinder); ok {
		l.each(ctx, answers, func(ctx context.Context, a *answer) { a.err = finder.Silence(ctx, a.endpoint, a.err) })
	}
}

// noneAnswers returns the error if no endpoint answers. First come the members that run and look for each other.
func (l *look) noneAnswers(ctx context.Context, answers []*answer) error {
	if !l.options.TryPeers { // otherwise, they are known
		l.findSilence(ctx, answers)
	}
	slices.SortStableFunc(answers, func(a, b *answer) int {
		return first(errors.Is(a.err, etcdclient.ErrSearching), errors.Is(b.err, etcdclient.ErrSearching))
	})
	var errs []error
	for _, a := range answers {
		errs = append(errs, a.err)
	}
	return errors.Join(errs...)
}
