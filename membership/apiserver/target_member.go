package apiserver

import (
	"fmt"
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
)

// membersAt returns the members that this host may reach at a server of the present list: one, or
// all that a DNS name may belong to while it does not answer, or none.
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
	if names > len(silent) { // one of the names has no member
		return nil
	}
	return silent
}

// unanswered reports whether a server has a DNS name, and does not answer. It is kept while it may
// belong to a silent member: otherwise the apiserver would restart each time members go down and
// each time they come back.
func (t target) unanswered(server string) bool {
	_, answered := t.Answers[server]
	return t.Answers != nil && !answered && parseServer(server).named()
}

// known returns the member that certainly answers at a server, or nil.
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
	// Several members with the same loopback URL run on different hosts.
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

// behind returns the member of this host that a loopback URL reaches: the one with that
// port, or the only one.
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

// here reports whether a member runs on this host: it has one of its addresses, or the
// whole cluster runs on one host.
func (t target) here(m *Member) bool {
	return slices.ContainsFunc(m.ClientURLs, func(url string) bool { return parseServer(url).among(t.Addresses) }) ||
		len(m.ClientURLs) > 0 && t.oneHost()
}

// oneHost reports whether all members have loopback URLs, and all of these differ. Members
// on several hosts would have the same ones.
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

// usable returns the client URL at which this host reaches a member, or the reason why
// there is none. It prefers a URL that is not on loopback.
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

// kept returns the URL of a server that stays, and that reaches these members. When a stacked list
// becomes external, 127.0.0.1 is replaced by the member's own address.
func (t target) kept(server string, at []*Member) string {
	if t.present == Stacked && parseServer(server).loopback() && len(at) == 1 {
		if own, reason := t.usable(at[0]); reason == "" {
			return own
		}
	}
	return server
}

// stacked chooses the member on this host.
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

// local returns the member on this host and its URL in the list.
func (t target) local() (m *Member, server string, err error) {
	for _, s := range t.Current {
		if at := t.membersAt(s); len(at) == 1 && (t.present == Stacked || parseServer(s).loopback()) {
			return at[0], s, nil
		}
	}
	here := t.membersHere()
	if able := slices.DeleteFunc(slices.Clone(here), func(m *Member) bool { return ineligible(m) != "" }); len(able) > 0 {
		here = able // the others are being added or removed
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
