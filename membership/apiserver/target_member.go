package apiserver

import (
	"fmt"
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
)

// membersAt returns the members that a URL in the current list may lead to. Usually there is at most one. For a DNS
// name that does not respond, membersAt returns all unhealthy members that the name may belong to.
func (t target) membersAt(server string) []*Member {
	if m := t.known(server); m != nil {
		return []*Member{m}
	}
	if !t.unanswered(server) {
		return nil
	}

	listed := make(map[uint64]bool)
	names := 0
	for _, s := range t.Current {
		if m := t.known(s); m != nil {
			listed[m.ID] = true
		} else if t.unanswered(s) {
			names++
		}
	}

	var silent []*Member
	for i := range t.Members {
		if m := &t.Members[i]; !m.Healthy && !m.Learner && m.Name != "" && !listed[m.ID] {
			silent = append(silent, m)
		}
	}

	if names > len(silent) { // at least one DNS name belongs to no member
		return nil
	}
	return silent
}

// isUnresponsiveName reports whether a server has a DNS name and did not respond. Such a server stays in the list while
// it may belong to a member that is down. Otherwise the apiserver would restart whenever a member goes down or comes
// back.
func (t target) unanswered(server string) bool {
	_, answered := t.Answers[server]
	return t.Answers != nil && !answered && parseServer(server).named()
}

// knownMember returns the member that a server URL is known to lead to, or nil.
func (t target) known(server string) *Member {
	if id, asked := t.Answers[server]; asked {
		return t.byID(id)
	}

	s := parseServer(server)
	if s.loopback() {
		if m := t.behind(s); m != nil {
			return m
		}
	}

	var found []*Member
	for i := range t.Members {
		if m := &t.Members[i]; containsServer(m.ClientURLs, server) {
			found = append(found, m)
		}
	}

	// A loopback URL that several members share is ambiguous, because these members run on different hosts.
	if len(found) == 0 || len(found) > 1 && s.loopback() {
		return nil
	}
	return found[0]
}

func (t target) byID(id uint64) *Member {
	for i := range t.Members {
		if m := &t.Members[i]; m.ID == id {
			return m
		}
	}
	return nil
}

// loopbackMember returns the local member that a loopback URL leads to, or nil. It matches by port, and falls back to
// the host's only member.
func (t target) behind(s server) *Member {
	here := t.membersHere()
	for _, m := range here {
		if slices.ContainsFunc(m.ClientURLs, func(url string) bool { return parseServer(url).port == s.port }) {
			return m
		}
	}

	if len(here) == 1 {
		return here[0]
	}
	return nil
}

func (t target) membersHere() []*Member {
	var here []*Member
	for i := range t.Members {
		if m := &t.Members[i]; t.here(m) {
			here = append(here, m)
		}
	}
	return here
}

// isLocal reports whether a member runs on this host. A member is local if a client URL has one of the host's
// addresses, or if the whole cluster runs on one host.
func (t target) here(m *Member) bool {
	return slices.ContainsFunc(m.ClientURLs, func(url string) bool { return parseServer(url).among(t.Addresses) }) ||
		len(m.ClientURLs) > 0 && t.oneHost()
}

// isSingleHost reports whether the whole cluster runs on one host. It assumes so if all client URLs are distinct
// loopback URLs, because members on different hosts would have identical loopback URLs.
func (t target) oneHost() bool {
	var all []string
	for _, m := range t.Members {
		for _, url := range m.ClientURLs {
			if !parseServer(url).loopback() || containsServer(all, url) {
				return false
			}
			all = append(all, url)
		}
	}
	return len(all) > 0
}

// usableURL returns a client URL at which this host can reach a member, or the reason why no URL is usable. It prefers
// a non-loopback URL.
func (t target) usable(m *Member) (url, reason string) {
	var fallback string
	for _, url := range m.ClientURLs {
		switch why := t.unusable(parseServer(url), m); {
		case why != "" && reason == "":
			reason = fmt.Sprintf("has the client URL %s, %s", url, why)
		case why != "":
		case !parseServer(url).loopback():
			return url, ""
		case fallback == "":
			fallback = url
		}
	}

	if fallback != "" {
		return fallback, ""
	}
	return "", reason
}

func (t target) unusable(s server, m *Member) string {
	switch {
	case s.scheme != "https" && s.scheme != "http",
		s.loopback() && !t.here(m):
		return "which other hosts cannot reach"
	case s.scheme == "http" && t.Secure:
		return "but the apiserver connects to etcd over TLS"
	case s.scheme == "https" && !t.Secure:
		return "but the apiserver has no CA or certificate for etcd"
	}
	return ""
}

// keptURL returns the URL to use for a server that stays in the list. The URL changes only when a stacked list becomes
// external: the member's own address then replaces 127.0.0.1.
func (t target) kept(server string, at []*Member) string {
	if t.present == Stacked && parseServer(server).loopback() && len(at) == 1 {
		if own, reason := t.usable(at[0]); reason == "" {
			return own
		}
	}
	return server
}

// chooseStacked builds a stacked server list, which contains only the member on this host.
func (t target) stacked() (Choice, error) {
	m, server, err := t.local()
	if err != nil {
		return Choice{}, err
	}
	if why := ineligible(m); why != "" {
		return Choice{}, goExternal(fail.Unsafef("%s, the member on this host, %s", m.Label(), why))
	}

	c := Choice{Topology: Stacked, Servers: []string{server}}
	if !containsServer(t.Current, server) && !m.Healthy {
		return Choice{}, fail.Unsafef("%s, the member on this host, %s", m.Label(), unhealthy(m))
	}

	for _, s := range t.Current {
		if len(t.membersAt(s)) == 0 {
			c.LeftOut = append(c.LeftOut, LeftOut{s, notAMember})
		}
	}
	return c, nil
}

// localMember returns the member on this host and the URL to list for it.
func (t target) local() (m *Member, server string, err error) {
	for _, s := range t.Current {
		if at := t.membersAt(s); len(at) == 1 && (t.present == Stacked || parseServer(s).loopback()) {
			return at[0], s, nil
		}
	}

	// Prefer eligible members. Any other local members are being added or removed.
	here := t.membersHere()
	eligible := slices.DeleteFunc(slices.Clone(here), func(m *Member) bool { return ineligible(m) != "" })
	if len(eligible) > 0 {
		here = eligible
	}

	switch {
	case len(here) == 0:
		return nil, "", goExternal(fail.Unsafef("no etcd member is running on this host"))
	case len(here) > 1:
		return nil, "", fail.WithHint(fail.Unsafef("several etcd members are running on this host: %s and %s", here[0].Label(),
			here[1].Label()),
			"choose one with --etcd-servers")
	case ineligible(here[0]) != "":
		return here[0], "", nil
	}

	url, reason := t.usable(here[0])
	if reason != "" {
		return nil, "", goExternal(fail.Unsafef("%s, the member on this host, %s", here[0].Label(), reason))
	}
	return here[0], onLoopback(parseServer(url)), nil
}

// onLoopback returns the loopback URL that kubeadm writes for a stacked member.
func onLoopback(s server) string {
	host := "127.0.0.1"
	if addr := net.ParseIP(s.host); addr != nil && addr.To4() == nil {
		host = "::1"
	}
	s.host = host
	return s.String()
}

func goExternal(err error) error {
	return fail.WithHint(err, "pass --topology external to make the apiserver use the other members")
}
