// Package advice has the hints that etcdha gives, and the commands in them. It also builds the command lines for membership
// changes. The command that prints a hint adds the user's connection flags: see option.AddTypedFlags.
package advice

import (
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/text"
)

// Layout describes where the members of a cluster run. The layout decides which flags a membership change needs.
type Layout int

const (
	Hosts  Layout = iota // each member has its own host, which etcdha manages with --ssh
	Nodes                // each member runs on a kubeadm control-plane node, and is added and removed with that node
	ByHand               // the user starts and stops each etcd, for example because members share a host or run in pods
)

// OfHost returns the layout of a member that has a host of its own.
func OfHost(isNode bool) Layout {
	if isNode {
		return Nodes
	}
	return Hosts
}

// Placeholders that the user replaces.
const (
	NewHost   = "HOST"
	AnyMember = "NAME"
	AnyURL    = "URL"
)

// AskStatus refers the user to etcdha member status. Messages use AskStatus when the layout or the members are unknown,
// for example because the cluster does not respond yet.
var AskStatus = Hintf("for the command, see: %s", MemberStatus)

// CleanUp points to the steps that remove etcd and its secrets from a host that has left the cluster. Stopping the service
// is not enough, because the secrets would stay on the host.
const CleanUp = "clean it up: docs/membership.md#a-removed-host-that-comes-back"

// StartMajority is the first thing to try after a loss of quorum.
const StartMajority = "start the hosts that are down: once a majority of the members runs, the cluster serves again"

// A Change describes an "etcdha member" command.
type Change struct {
	Verb     string   // such as add, remove or replace
	Names    []string // positional arguments of the command
	PeerURLs []string // peer URLs of a new member that is specified by name instead of by host
	Gone     []string // hosts that are permanently lost
}

// Line returns the command line for a change.
func (l Layout) Line(c Change) Command {
	words := []string{"etcdha member", c.Verb}
	for _, name := range c.Names {
		if name == NewHost && l == ByHand {
			name = "NEW"
			c.PeerURLs = []string{AnyURL}
		}
		words = append(words, text.Quote(name))
	}

	if l != ByHand {
		words = append(words, "--ssh")
	}
	if l == Nodes {
		words = append(words, "--control-plane")
	}
	if len(c.PeerURLs) > 0 {
		words = append(words, "--peer-urls="+text.Quote(strings.Join(c.PeerURLs, ",")))
	}
	if len(c.Gone) > 0 && l != ByHand {
		words = append(words, "--gone="+text.Quote(strings.Join(c.Gone, ",")))
	}

	return Command(strings.Join(words, " "))
}

// Add returns the command line that adds a member on a host. The host may be the placeholder [NewHost].
func (l Layout) Add(host string) Command { return l.Line(Change{Verb: "add", Names: []string{host}}) }

// AddNew returns the command line that adds members on count new hosts, with a placeholder for each.
func (l Layout) AddNew(count int) Command {
	if count == 1 {
		return l.Add(NewHost)
	}

	c := Change{Verb: "add"}
	for i := range count {
		c.Names = append(c.Names, NewHost+strconv.Itoa(i+1))
	}
	return l.Line(c)
}

// Remove returns the command line that removes a member whose host may still be running.
func (l Layout) Remove(name string) Command {
	return l.Line(Change{Verb: "remove", Names: []string{name}})
}

// Replace returns the command line that moves a member to a new host.
func (l Layout) Replace(name string) Command {
	return l.Line(Change{Verb: "replace", Names: []string{name, NewHost}})
}

// RemoveLost returns the command line that removes a member whose host is lost.
func (l Layout) RemoveLost(name string) Command {
	return l.Line(Change{Verb: "remove", Names: []string{name}, Gone: []string{name}})
}

// ReplaceLost returns the command line that replaces a member whose host is lost.
func (l Layout) ReplaceLost(name string) Command {
	return l.Line(Change{Verb: "replace", Names: []string{name, NewHost}, Gone: []string{name}})
}

// Rebuild returns the command line that recreates a member with fresh data on the same host. On a control-plane node, the
// command replaces only etcd.
func (l Layout) Rebuild(name string, peerURLs []string) Command {
	if l == Nodes {
		l = Hosts
	}
	return l.Line(Change{Verb: "replace", Names: []string{name, name}, PeerURLs: peerURLs})
}

// The functions below return commands that need no access to the members' hosts. These commands therefore do not depend
// on the [Layout].

// Promote returns the command line that promotes a learner to a voter.
func Promote(name string) Command { return ByHand.Line(Change{Verb: "promote", Names: []string{name}}) }

// Update returns the command line that changes the peer URLs of a member. A URL may be the placeholder [AnyURL].
func Update(name string, peerURLs ...string) Command {
	return ByHand.Line(Change{Verb: "update", Names: []string{name}, PeerURLs: peerURLs})
}

// MoveLeader returns the command line that makes a member the leader.
func MoveLeader(name string) Command {
	return ByHand.Line(Change{Verb: "move-leader", Names: []string{name}})
}
