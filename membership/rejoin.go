package membership

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// This file checks whether a running member would rejoin its cluster after a restart. Peer connections that are already
// open hide the faults that would prevent new connections.

const forceNewCluster = "force-new-cluster"

// A peerPort is the result of a test connection to a peer URL. The zero value means that nothing is known.
type peerPort struct {
	at               time.Time
	isOpen, isClosed bool
	lacksTLS         bool // the URL is https, but the port does not speak TLS
	isSlow           bool // the connection or the request timed out

	// certificate is the certificate that the port presented. It is nil without TLS. It is also nil with
	// --peer-auto-tls, because no member checks self-signed certificates.
	certificate *x509.Certificate

	cannotLoadCertificate bool
}

// peerProber is a [Client] that can connect to a peer URL as a member does.
type peerProber interface {
	probePeer(ctx context.Context, peerURL string) peerPort
}

// isCurrent reports whether the probe result can be reused. Probing less often keeps etcd's log quiet, because etcd logs
// each connection that it refuses. A result is never reused if its certificate expires soon, so that a renewed certificate
// is noticed at once.
func (p peerPort) isCurrent(now time.Time) bool {
	endsSoon := p.certificate != nil && p.certificate.NotAfter.Before(now.AddDate(0, 0, 31))
	isFaulty := p.isClosed || p.certificateFault() != ""

	maxAge := time.Hour
	if p.isSlow {
		maxAge = transientTimeout
	}

	return now.Sub(p.at) < maxAge && !endsSoon && !isFaulty
}

func (p peerPort) certificateFault() string {
	switch {
	case p.cannotLoadCertificate:
		return "or its key cannot be loaded"
	case p.certificate == nil:
		return ""
	}
	return etcdclient.OutOfDate(p.certificate)
}

// probePeers tests the peer port of each member that answers. It tries a member's peer URLs until it finds an open port.
func (l *observer) probePeers(ctx context.Context, o *Observation) {
	prober, ok := l.reader.(peerProber)
	if !ok || !l.checksPeers() {
		return
	}

	earlier := cmp.Or(l.options.Earlier, new(Observation))
	var all fail.Group
	for _, m := range o.filter(func(m *Member) bool { return m.Status != nil }) {
		if was := earlier.withPeerURLs(m.PeerURLs); was != nil && was.peer.isCurrent(o.At) {
			m.peer = was.peer
			continue
		}

		limit := probeTimeout
		// Allow more time for a member that has caught up. Such a member looks healthy, so only this probe can reveal a
		// fault of its peer port. A busy host may exceed the short timeout.
		if m.CaughtUp {
			limit = l.options.Timeout
		}

		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()

			for _, url := range m.PeerURLs {
				reachesMember := !etcdclient.OnLoopback(url) || etcdclient.OnLoopback(m.Endpoint)
				if reachesMember && !m.peer.isOpen {
					m.peer = prober.probePeer(ctx, url)
				}
			}

			m.peer.at = o.At
		})
	}
	all.Wait()
}

func (l *observer) checksPeers() bool { return l.options.TryPeers || l.options.Earlier != nil }

// PeerCertificateExpires returns when the member's peer certificate expires, or the zero time if no certificate was seen.
func (m *Member) PeerCertificateExpires() time.Time {
	if m.peer.certificate == nil {
		return time.Time{}
	}
	return m.peer.certificate.NotAfter
}

// rejoinProblems returns the reasons why m would not rejoin its cluster after a restart. nextFlags holds the flags for that
// restart, or is nil if the flags do not change.
func (o *Observation) rejoinProblems(m *Member, nextFlags []string) (found []Finding) {
	if m.Status == nil {
		return nil
	}

	flags := nextFlags
	if nextFlags == nil {
		flags = m.Status.Flags
	}

	if etcdflags.IsOn(flags, forceNewCluster) {
		f := Finding{Severity: Warning, Code: finding.ForceNewCluster, Member: m.Label(),
			Text: m.Label() + " has --force-new-cluster: its next start would remove all other members"}
		o.adviseSettings(&f, forceNewCluster+"=")
		found = append(found, f)
	}

	if m.peer.certificateFault() != "" {
		found = append(found, o.badPeerCertificate(m))
	}

	switch {
	case fitPeerURLs(nextFlags, m.PeerURLs):
		// The flags for the next start already make the member listen at its peer URLs.
	case m.movedTo != "":
		found = append(found, movedFinding(o, m))
	case o.hasClosedPort(m):
		found = append(found, o.closedPortFinding(m))
	}

	return found
}

// fitPeerURLs reports whether an etcd with these flags advertises the peer URLs, and listens at one of them.
func fitPeerURLs(flags, peerURLs []string) bool {
	return shareURL(etcdflags.Values(flags, "listen-peer-urls"), listenURLsFor(peerURLs)) &&
		sameURLs(etcdflags.Values(flags, "initial-advertise-peer-urls"), peerURLs)
}

// listenURLsFor returns the values of listen-peer-urls with which etcd accepts connections at one of these peer URLs.
func listenURLsFor(peerURLs []string) []string {
	return slices.Concat(peerURLs, urlsAt(peerURLs, "0.0.0.0"), urlsAt(peerURLs, "::"))
}

// acceptsPeers reports whether this host has connected to a peer URL of m, and has seen no certificate for other hosts.
func (m *Member) acceptsPeers() bool {
	isValidFor := func(host string) bool {
		return m.peer.certificate == nil || m.peer.certificate.VerifyHostname(host) == nil
	}
	return m.peer.isOpen && slices.ContainsFunc(etcdclient.Hosts(m.PeerURLs...), isValidFor)
}

// hasClosedPort reports whether m looks healthy, but is known not to listen at its peer URLs.
func (o *Observation) hasClosedPort(m *Member) bool {
	if m.Status == nil || !o.isHealthy(m.ID) {
		return false
	}

	// A peer port may look closed only because the members use a network that this host cannot reach. So report a closed
	// port only with further evidence, such as another member whose peer port is open.
	listens := etcdflags.Values(m.Status.Flags, "listen-peer-urls")
	hasOtherPort := len(listens) > 0 && !shareURL(urlsAt(listens, "::"), urlsAt(m.PeerURLs, "::"))
	isConfirmed := hasOtherPort || m.peer.lacksTLS || o.has(func(other *Member) bool { return other.peer.isOpen })

	needsTLS := len(listens) == 1 && usesTLS(listens) && !usesTLS(m.PeerURLs)
	return m.peer.isClosed && isConfirmed || needsTLS
}

func (o *Observation) closedPortFinding(m *Member) Finding {
	return Finding{Severity: Warning, Code: finding.PeerURLClosed, Member: m.Label(),
		Text: fmt.Sprintf("%s does not listen at its peer URL %s: no member can connect to it again",
			m.Label(), strings.Join(m.PeerURLs, ",")),
		Remedy: advice.Hintf("if the URL is right: %s\notherwise: %s\n%s",
			o.commands.Set(m.Label(), peerSettings(m.PeerURLs)...), advice.Update(m.Label(), advice.AnyURL), outOfReach)}
}

// badPeerCertificate returns the finding for a member whose peer certificate has a fault.
func (o *Observation) badPeerCertificate(m *Member) Finding {
	f := Finding{Severity: Warning, Code: finding.PeerCertificateInvalid, Member: m.Label(),
		Text: fmt.Sprintf("the peer certificate of %s %s: no member can connect to it again", m.Label(), m.peer.certificateFault())}

	switch {
	case m.peer.cannotLoadCertificate:
		f.setAdvice(advice.Hintf("check that both files match, and that etcd's user can read them; %s", o.logAdvice()))
	case !o.commands.Renewal().IsZero():
		f.setAdvice(o.commands.Renewal())
	default:
		f.setCommand(installer.Renew)
	}
	return f
}

// findRejoinProblems returns a finding for each reason why a member would not rejoin after a restart. A cluster with a
// single member needs no peer connections yet, so its findings are only notices, unless the member has moved.
func findRejoinProblems(o *Observation) (found []Finding) {
	for _, m := range o.Listed() {
		for _, f := range o.rejoinProblems(m, nil) {
			if len(o.Listed()) == 1 && m.movedTo == "" {
				f.Severity = Notice
			}
			found = append(found, f)
		}
	}
	return found
}

// rejoinWarnings returns warnings about members that would not rejoin after a restart. It skips the members that the
// plan removes or updates.
func (o *Observation) rejoinWarnings(plan []Planned) (warnings []advice.Hint) {
	for _, m := range o.Listed() {
		fixesMember := func(p Planned) bool { return p.Step.ID == m.ID && (p.Destructive() || p.Step.Kind == quorum.Update) }
		for _, f := range o.rejoinProblems(m, nil) {
			if !slices.ContainsFunc(plan, fixesMember) {
				warnings = append(warnings, advice.Hintf("%s; %s", f.Text, firstLine(f.Remedy)))
			}
		}
	}
	return warnings
}

// firstLine returns the first line of a hint, with the commands in that line.
func firstLine(hint advice.Hint) advice.Hint {
	line, _, _ := strings.Cut(hint.Text, "\n")
	isInLaterLine := func(c advice.Command) bool { return !strings.Contains(line, string(c)) }
	return advice.Hint{Text: line, Commands: slices.DeleteFunc(slices.Clone(hint.Commands), isInLaterLine)}
}

// rejoinCaveat returns a suffix for the cluster summary that names the members that must not restart. It returns "" if
// there are no such members, or if the cluster tolerates no failure anyway.
func (o *Observation) rejoinCaveat() string {
	stuck := o.filter(func(m *Member) bool { return len(o.rejoinProblems(m, nil)) > 0 })
	if len(stuck) == 0 || o.State().Count().Tolerates() <= 0 {
		return ""
	}
	return ", but " + labels(stuck, " and ") + " must not restart"
}
