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
	if m := t.knownMember(server); m != nil {
		return []*Member{m}
	}
	if !t.isUnresponsiveName(server) {
		return nil
	}

	listed := make(map[uint64]bool)
	names := 0
	for _, s := range t.Current {
		if m := t.knownMember(s); m != nil {
			listed[m.ID] = true
		} else if t.isUnresponsiveName(s) {
			names++
		}
	}

	var down []*Member
	for i := range t.Members {
		m := &t.Members[i]
		isStartedVoter := !m.Learner && m.Name != ""
		if isStartedVoter && !m.Healthy && !listed[m.ID] {
			down = append(down, m)
		}
	}

	// There are more unresponsive DNS names than members that are down, so at least one name belongs to no member.
	if names > len(down) {
		return nil
	}
	return down
}

// isUnresponsiveName reports whether a server's URL has a DNS name and the server did not respond. Such a server may be a
// member that is down, so it stays in the apiserver's server list while that is possible. Dropping it would restart the
// apiserver whenever the member goes down or comes back.
func (t target) isUnresponsiveName(server string) bool {
	_, answered := t.Answers[server]
	return t.Answers != nil && !answered && parseServer(server).hasDNSName()
}

// knownMember returns the member that a server URL is known to lead to, or nil.
func (t target) knownMember(server string) *Member {
	if id, asked := t.Answers[server]; asked {
		return t.byID(id)
	}

	s := parseServer(server)
	if s.isLoopback() {
		if m := t.loopbackMember(s); m != nil {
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
	if len(found) == 0 || len(found) > 1 && s.isLoopback() {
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
func (t target) loopbackMember(s server) *Member {
	local := t.localMembers()
	for _, m := range local {
		if slices.ContainsFunc(m.ClientURLs, func(url string) bool { return parseServer(url).port == s.port }) {
			return m
		}
	}

	if len(local) == 1 {
		return local[0]
	}
	return nil
}

func (t target) localMembers() []*Member {
	var local []*Member
	for i := range t.Members {
		if m := &t.Members[i]; t.isLocal(m) {
			local = append(local, m)
		}
	}
	return local
}

// isLocal reports whether a member runs on this host. A member is local if a client URL has one of the host's
// addresses, or if the whole cluster runs on one host.
func (t target) isLocal(m *Member) bool {
	return slices.ContainsFunc(m.ClientURLs, func(url string) bool { return parseServer(url).hasAddressIn(t.Addresses) }) ||
		len(m.ClientURLs) > 0 && t.isSingleHost()
}

// isSingleHost reports whether the whole cluster runs on one host. It assumes so if all client URLs are loopback URLs, and
// no two are equal. Members that share a host need different ports, whereas members on different hosts normally all use
// the same port.
func (t target) isSingleHost() bool {
	var all []string
	for _, m := range t.Members {
		for _, url := range m.ClientURLs {
			if !parseServer(url).isLoopback() || containsServer(all, url) {
				return false
			}
			all = append(all, url)
		}
	}
	return len(all) > 0
}

// usableURL returns a client URL at which this host can reach a member, or the reason why no URL is usable. It prefers
// a non-loopback URL.
func (t target) usableURL(m *Member) (url, reason string) {
	var fallback string
	for _, url := range m.ClientURLs {
		switch why := t.whyUnusable(parseServer(url), m); {
		case why != "" && reason == "":
			reason = fmt.Sprintf("has the client URL %s, %s", url, why)
		case why != "":
		case !parseServer(url).isLoopback():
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

func (t target) whyUnusable(s server, m *Member) string {
	switch {
	case s.scheme != "https" && s.scheme != "http",
		s.isLoopback() && !t.isLocal(m):
		return "which other hosts cannot reach"
	case s.scheme == "http" && t.Secure:
		return "but the apiserver connects to etcd over TLS"
	case s.scheme == "https" && !t.Secure:
		return "but the apiserver has no CA or certificate for etcd"
	}
	return ""
}

// keptURL returns the URL to use for a server that stays in the list. Normally the URL is unchanged. But if the apiserver
// switches from its local member (stacked) to all members (external), the local member's own address replaces 127.0.0.1.
func (t target) keptURL(server string, at []*Member) string {
	if t.currentTopology == Stacked && parseServer(server).isLoopback() && len(at) == 1 {
		if own, reason := t.usableURL(at[0]); reason == "" {
			return own
		}
	}
	return server
}

// chooseStacked builds a stacked server list, which contains only the member on this host.
func (t target) chooseStacked() (Choice, error) {
	m, server, err := t.localMember()
	if err != nil {
		return Choice{}, err
	}
	if why := whyIneligible(m); why != "" {
		return Choice{}, withExternalHint(fail.Unsafef("%s, the member on this host, %s", m.Label(), why))
	}

	c := Choice{Topology: Stacked, Servers: []string{server}}
	if !containsServer(t.Current, server) && !m.Healthy {
		return Choice{}, fail.Unsafef("%s, the member on this host, %s", m.Label(), whyUnhealthy(m))
	}

	for _, s := range t.Current {
		if len(t.membersAt(s)) == 0 {
			c.LeftOut = append(c.LeftOut, LeftOut{s, notAMember})
		}
	}
	return c, nil
}

// localMember returns the member on this host and the URL to list for it.
func (t target) localMember() (m *Member, server string, err error) {
	for _, s := range t.Current {
		if at := t.membersAt(s); len(at) == 1 && (t.currentTopology == Stacked || parseServer(s).isLoopback()) {
			return at[0], s, nil
		}
	}

	// If this host has several members, prefer those that may appear in a server list. The others are being added or
	// removed.
	local := t.localMembers()
	eligible := slices.DeleteFunc(slices.Clone(local), func(m *Member) bool { return whyIneligible(m) != "" })
	if len(eligible) > 0 {
		local = eligible
	}

	switch {
	case len(local) == 0:
		return nil, "", withExternalHint(fail.Unsafef("no etcd member is running on this host"))
	case len(local) > 1:
		return nil, "", fail.WithHint(fail.Unsafef("several etcd members are running on this host: %s and %s", local[0].Label(),
			local[1].Label()),
			"choose one with --etcd-servers")
	case whyIneligible(local[0]) != "":
		return local[0], "", nil
	}

	url, reason := t.usableURL(local[0])
	if reason != "" {
		return nil, "", withExternalHint(fail.Unsafef("%s, the member on this host, %s", local[0].Label(), reason))
	}
	return local[0], onLoopback(parseServer(url)), nil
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

func withExternalHint(err error) error {
	return fail.WithHint(err, "pass --topology external to make the apiserver use the other members")
}
