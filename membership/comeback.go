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

// Open connections hide what the next restart will break. This file answers whether a running member would come back.

const forceNewCluster = "force-new-cluster"

// A peerPort is what a new connection to a peer URL has found. The zero value means that nothing is known.
type peerPort struct {
	at                    time.Time
	isOpen, isClosed      bool
	lacksTLS              bool              // the URL has https
	isSlow                bool              // no answer in time
	certificate           *x509.Certificate // nil without TLS, and with --peer-auto-tls, whose certificates no member checks
	cannotLoadCertificate bool
}

// peerProber is a [Client] that can connect to a peer URL as a member does.
type peerProber interface {
	probePeer(ctx context.Context, peerURL string) peerPort
}

// isCurrent reports whether a port need not be tried again: etcd logs each connection that it refuses. A certificate near its end
// is read each time, so that its renewal shows at once.
func (p peerPort) isCurrent(now time.Time) bool {
	endsSoon := p.certificate != nil && p.certificate.NotAfter.Before(now.AddDate(0, 0, 31))
	isFaulty := p.isClosed || p.certificateFault() != ""
	life := time.Hour
	if p.isSlow {
		life = patience
	}
	return now.Sub(p.at) < life && !endsSoon && !isFaulty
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

// probePeers connects to the peer URLs of each member that answers, until one is open.
func (l *look) probePeers(ctx context.Context, o *Observation) {
	prober, ok := l.r.(peerProber)
	if !ok || !l.checksPeers() {
		return
	}
	earlier := cmp.Or(l.options.Earlier, new(Observation))
	var all fail.Group
	for _, m := range o.which(func(m *Member) bool { return m.Status != nil }) {
		if was := earlier.withPeerURLs(m.PeerURLs); was != nil && was.peer.isCurrent(o.At) {
			m.peer = was.peer
			continue
		}
		limit := asideTimeout
		if m.CaughtUp { // only the port shows its faults, and its host may be busy
			limit = l.options.Timeout
		}
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			for _, url := range m.PeerURLs {
				leadsThere := !etcdclient.OnLoopback(url) || etcdclient.OnLoopback(m.Endpoint)
				if leadsThere && !m.peer.isOpen {
					m.peer = prober.probePeer(ctx, url)
				}
			}
			m.peer.at = o.At
		})
	}
	all.Wait()
}

func (l *look) checksPeers() bool { return l.options.TryPeers || l.options.Earlier != nil }

// PeerCertificateExpires returns when the certificate expires that the member shows to other members, or the zero time if none was seen.
func (m *Member) PeerCertificateExpires() time.Time {
	if m.peer.certificate == nil {
		return time.Time{}
	}
	return m.peer.certificate.NotAfter
}

// whyNotBack returns why a member would not rejoin its cluster after a restart. next has the settings with which it will start,
// or is nil if they stay.
func (o *Observation) whyNotBack(m *Member, next []string) (found []Finding) {
	if m.Status == nil {
		return nil
	}
	flags := next
	if next == nil {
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
	// Peers may have a network of their own, so a closed port needs a second sign.
	listens := etcdflags.Values(m.Status.Flags, "listen-peer-urls")
	hasOtherPort := len(listens) > 0 && !shareURL(urlsAt(listens, "::"), urlsAt(m.PeerURLs, "::"))
	isSure := hasOtherPort || m.peer.lacksTLS || o.has(func(other *Member) bool { return other.peer.isOpen })
	needsTLS := len(listens) == 1 && secure(listens) && !secure(m.PeerURLs)
	isClosed := m.peer.isClosed && isSure || needsTLS
	fitting := slices.Concat(m.PeerURLs, urlsAt(m.PeerURLs, "0.0.0.0"), urlsAt(m.PeerURLs, "::"))
	switch {
	case shareURL(etcdflags.Values(next, "listen-peer-urls"), fitting) &&
		sameURLs(etcdflags.Values(next, "initial-advertise-peer-urls"), m.PeerURLs): // the restart mends it
	case m.movedTo != "":
		found = append(found, moved(o, m))
	case isClosed && o.able(m.ID):
		found = append(found, Finding{Severity: Warning, Code: finding.PeerURLClosed, Member: m.Label(),
			Text: fmt.Sprintf("%s does not listen at its peer URL %s: no member can connect to it again",
				m.Label(), strings.Join(m.PeerURLs, ",")),
			Remedy: fmt.Sprintf("if the URL is right: %s\notherwise: %s\n%s",
				o.commands.Set(m.Label(), peerSettings(m.PeerURLs)...), advice.Update(m.Label(), advice.AnyURL), outOfReach)})
	}
	return found
}

// badPeerCertificate returns the finding for a member whose peer certificate has a fault.
func (o *Observation) badPeerCertificate(m *Member) Finding {
	f := Finding{Severity: Warning, Code: finding.PeerCertificateInvalid, Member: m.Label(),
		Text: fmt.Sprintf("the peer certificate of %s %s: no member can connect to it again", m.Label(), m.peer.certificateFault())}

	switch {
	case m.peer.cannotLoadCertificate:
		f.setAdvice("check that both files match, and that etcd's user can read them; " + o.readLog())
	case o.commands.Renewal() != "":
		f.setAdvice(o.commands.Renewal())
	default:
		f.setCommand(installer.Renew)
	}
	return f
}

// findNoComeback returns a finding for each reason why a member would not come back. A single member needs no peers yet.
func findNoComeback(o *Observation) (found []Finding) {
	for _, m := range o.Listed() {
		for _, f := range o.whyNotBack(m, nil) {
			if len(o.Listed()) == 1 && m.movedTo == "" {
				f.Severity = Notice
			}
			found = append(found, f)
		}
	}
	return found
}

// comebackWarnings returns the reasons of the members that a plan neither removes nor updates.
func (o *Observation) comebackWarnings(plan []Planned) (warnings []string) {
	for _, m := range o.Listed() {
		mends := func(p Planned) bool { return p.Step.ID == m.ID && (p.Destructive() || p.Step.Kind == quorum.Update) }
		for _, f := range o.whyNotBack(m, nil) {
			if remedy, _, _ := strings.Cut(f.Remedy, "\n"); !slices.ContainsFunc(plan, mends) {
				warnings = append(warnings, f.Text+"; "+remedy)
			}
		}
	}
	return warnings
}

// comebackLimit qualifies "can lose 1". It is "" if no reason was seen.
func (o *Observation) comebackLimit() string {
	stuck := o.which(func(m *Member) bool { return len(o.whyNotBack(m, nil)) > 0 })
	if len(stuck) == 0 || o.State().Count().Tolerates() <= 0 {
		return ""
	}
	return ", but " + labels(stuck, " and ") + " must not restart"
}
