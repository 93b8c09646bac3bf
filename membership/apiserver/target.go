package apiserver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// Wish is the input of [Choose].
type Wish struct {
	Current   []string // the apiserver's current server list
	Topology  Topology // the desired topology; empty to keep the current topology
	Members   []Member
	Addresses []string // this host's addresses, excluding loopback

	// Answers maps a URL in Current to the member ID that the server at that URL reported. It is needed for URLs that are
	// not among any member's client URLs, such as DNS aliases. If Answers is nil, such URLs belong to no member.
	//
	// If such a URL has a DNS name and its server did not respond, the URL is assumed to belong to an unhealthy member.
	// This assumption is not made if there are more such URLs than unhealthy members.
	Answers map[string]uint64

	// Secure is true if the apiserver has a client certificate or a CA for etcd. A secure apiserver uses only https://
	// URLs. Any other apiserver uses only http:// URLs.
	Secure bool
}

// Choice is the result of [Choose].
type Choice struct {
	Topology Topology
	Servers  []string

	// LeftOut lists the members omitted from an external server list, followed by the current servers that belong to no member.
	LeftOut []LeftOut
}

// LeftOut describes a member or server that is not in the chosen list, and the reason.
type LeftOut struct {
	What   string `json:"what"`   // the member's label or the server's URL
	Reason string `json:"reason"` // for example, "is a learner"
}

// Choose decides which etcd servers an apiserver should use. It has no side effects.
//
// An external list contains all started voters that are not withdrawn. Existing entries keep their order, and new
// entries follow, sorted by member name. A member must be healthy to be added, but not to stay.
//
// A stacked list contains only the member on this host, with its current URL or with 127.0.0.1.
//
// Choose returns [fail.ErrUnsafe] if no server would be left, or if a stacked list's member is about to be removed.
func Choose(w Wish) (Choice, error) {
	t := target{Wish: w, currentTopology: TopologyOf(w.Current, w.Addresses)}
	if t.Topology == "" {
		t.Topology = t.currentTopology
	}

	switch t.Topology {
	case External:
		return t.chooseExternal()
	case Stacked:
		return t.chooseStacked()
	}
	return Choice{}, fail.Usagef("no topology %q", t.Topology)
}

// TopologyOf infers the topology of a server list, given the addresses of the apiserver's host. It has no side effects.
func TopologyOf(servers, addresses []string) Topology {
	if len(servers) == 1 && parseServer(servers[0]).isOnHost(addresses) {
		return Stacked
	}
	return External
}

// SameServers reports whether two lists have equivalent URLs, in any order. It has no side effects.
func SameServers(a, b []string) bool {
	return slices.Equal(normalizeServers(a), normalizeServers(b))
}

func normalizeServers(servers []string) []string {
	all := make([]string, len(servers))
	for i, s := range servers {
		all[i] = parseServer(s).String()
	}

	slices.Sort(all)
	return slices.Compact(all)
}

// target matches server URLs to members and computes the desired server list for [Choose].
type target struct {
	Wish
	currentTopology Topology
}

// chooseExternal builds an external server list. It keeps the current servers that are still eligible and adds the
// missing members.
func (t target) chooseExternal() (Choice, error) {
	c := Choice{Topology: External}
	listed := make(map[uint64]bool) // members in the new list
	var unknown []LeftOut
	for _, s := range t.Current {
		at := t.membersAt(s)
		switch {
		case len(at) == 0:
			unknown = append(unknown, LeftOut{s, notAMember})
		case !slices.ContainsFunc(at, func(m *Member) bool { return whyIneligible(m) != "" }):
			s = t.keptURL(s, at)
			if !containsServer(c.Servers, s) {
				c.Servers = append(c.Servers, s)
			}
			for _, m := range at {
				listed[m.ID] = true
			}
		}
	}

	added, left := t.additions(listed)
	c.Servers = append(c.Servers, added...)
	c.LeftOut = append(left, unknown...)
	if len(c.Servers) == 0 {
		return Choice{}, fail.Unsafef("the list of etcd servers would be empty%s", formatReasons(c.LeftOut))
	}
	return c, nil
}

// additions returns the URLs of the members to add to the list, sorted by member name. It also returns the members that
// cannot be added.
func (t target) additions(listed map[uint64]bool) (servers []string, left []LeftOut) {
	type addition struct{ label, server string }
	var added []addition
	for i := range t.Members {
		m := &t.Members[i]
		if listed[m.ID] {
			continue
		}

		server, reason := t.usableURL(m)
		if why := whyIneligible(m); why != "" {
			reason = why
		} else if reason == "" && !m.Healthy {
			reason = whyUnhealthy(m)
		}
		if reason != "" {
			left = append(left, LeftOut{m.Label(), reason})
			continue
		}

		added = append(added, addition{m.Label(), server})
	}

	slices.SortStableFunc(added, func(a, b addition) int { return strings.Compare(a.label, b.label) })
	for _, a := range added {
		servers = append(servers, a.server)
	}
	return servers, left
}

func formatReasons(out []LeftOut) string {
	var reasons []string
	for _, l := range out {
		reasons = append(reasons, l.What+" "+l.Reason)
	}

	if len(reasons) == 0 {
		return ""
	}
	return ": " + strings.Join(reasons, ", ")
}

const notAMember = "does not belong to any member"

func whyUnhealthy(m *Member) string {
	return "is not healthy: " + cmp.Or(m.Trouble, "it does not answer")
}

// whyIneligible returns the reason why a member must not be in any server list, or "" if the member is eligible.
func whyIneligible(m *Member) string {
	switch {
	case m.Name == "" || len(m.ClientURLs) == 0:
		return "has not been started"
	case m.Learner:
		return "is a learner"
	case m.Withdrawn:
		return "is withdrawn for removal"
	}
	return ""
}
