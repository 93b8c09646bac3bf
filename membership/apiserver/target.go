package apiserver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// Wish is the input of [Choose].
type Wish struct {
	Current   []string // the present list
	Topology  Topology // the wanted topology; "" keeps that of Current
	Members   []Member
	Addresses []string // of this host, without loopback
	// Answers maps servers of the present list to the member IDs that they answered with.
	// It finds the member of a server whose URL no member has, such as a DNS name. If such
	// names and at least as many members do not answer, they belong together. If
	// Answers is nil, such servers belong to no member.
	Answers map[string]uint64
	// Secure is set if the apiserver has a client certificate or a CA for etcd. It then uses
	// https:// URLs only, and otherwise http:// URLs only.
	Secure bool
}

// Choice is the result of [Choose].
type Choice struct {
	Topology Topology
	Servers  []string
	// LeftOut lists the members that an external list omits, and then the servers of the
	// present list that belong to no member.
	LeftOut []LeftOut
}

// LeftOut is an omitted member, or a dropped server.
type LeftOut struct {
	What   string `json:"what"`   // label of the member, or the URL
	Reason string `json:"reason"` // "is a learner"
}

// Choose decides which servers belong in the list.
//
// An external list has all started voters that are not withdrawn. Present entries keep
// their order, and new ones follow, sorted by name. A new member must be healthy; a
// present one need not be.
//
// A stacked list has the member on this host, with the URL of the present list or with
// 127.0.0.1.
//
// The error is a [fail.ErrUnsafe] if no server would be left, or if the member of a
// stacked list is about to be removed. Choose is pure.
func Choose(w Wish) (Choice, error) {
	t := target{Wish: w, present: TopologyOf(w.Current, w.Addresses)}
	if t.Topology == "" {
		t.Topology = t.present
	}
	switch t.Topology {
	case External:
		return t.external()
	case Stacked:
		return t.stacked()
	}
	return Choice{}, fail.Usagef("no topology %q", t.Topology)
}

// TopologyOf returns the topology of a list on a host with these addresses. It is pure.
func TopologyOf(servers, addresses []string) Topology {
	if len(servers) == 1 && parseServer(servers[0]).on(addresses) {
		return Stacked
	}
	return External
}

// SameServers reports whether two lists have the same URLs, in any order and spelling. It
// is pure.
func SameServers(a, b []string) bool {
	return slices.Equal(normalised(a), normalised(b))
}

func normalised(servers []string) []string {
	all := make([]string, len(servers))
	for i, s := range servers {
		all[i] = parseServer(s).String()
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// target is one call of [Choose].
type target struct {
	Wish
	present Topology
}

// external keeps the present servers that may stay, and adds the missing ones.
func (t target) external() (Choice, error) {
	c := Choice{Topology: External}
	listed := make(map[uint64]bool) // members in the new list
	var strange []LeftOut
	for _, s := range t.Current {
		at := t.membersAt(s)
		switch {
		case len(at) == 0:
			strange = append(strange, LeftOut{s, notAMember})
		case !slices.ContainsFunc(at, func(m *Member) bool { return ineligible(m) != "" }):
			if s = t.kept(s, at); !containsServer(c.Servers, s) {
				c.Servers = append(c.Servers, s)
			}
			for _, m := range at {
				listed[m.ID] = true
			}
		}
	}
	added, left := t.additions(listed)
	c.Servers = append(c.Servers, added...)
	c.LeftOut = append(left, strange...)
	if len(c.Servers) == 0 {
		return Choice{}, fail.Unsafef("the list of etcd servers would be empty%s", because(c.LeftOut))
	}
	return c, nil
}

// additions returns the servers of members that are not listed yet, sorted by name, and
// the members that are omitted.
func (t target) additions(listed map[uint64]bool) (servers []string, left []LeftOut) {
	type addition struct{ label, server string }
	var added []addition
	for i := range t.Members {
		m := &t.Members[i]
		if listed[m.ID] {
			continue
		}
		server, reason := t.usable(m)
		if why := ineligible(m); why != "" {
			reason = why
		} else if reason == "" && !m.Healthy {
			reason = unhealthy(m)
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

func because(out []LeftOut) string {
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

func unhealthy(m *Member) string {
	return "is not healthy: " + cmp.Or(m.Trouble, "it does not answer")
}

// ineligible returns why a member may not be in any list, or "".
func ineligible(m *Member) string {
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
