// Package advice builds each command line that etcdha advises for a change of members. The command that prints a line adds the flags
// with which the user has connected: see option.AddTypedFlags.
package advice

import (
	"strings"

	"github.com/etcdha/etcdha/internal/text"
)

// Layout says where the members of a cluster run, which decides how they are changed.
type Layout int

const (
	Hosts  Layout = iota // each has a host of its own, on which --ssh does the work
	Nodes                // each is stacked on a control-plane node of kubeadm, and comes and goes with it
	ByHand               // the user starts and stops each etcd, as when members share a host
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

// AskStatus is for a message that cannot know the layout or the members, as when the cluster does not answer yet.
const AskStatus = "for the command, see: etcdha member status"

// CleanUp is for a message about a host that may have left the cluster. Stopping its service would leave the secrets on it.
const CleanUp = "clean it up: docs/membership.md#a-removed-host-that-comes-back"

// StartMajority is the first thing to try after a loss of quorum.
const StartMajority = "start the hosts that are down: once a majority of the members runs, the cluster serves again"

// A Change is a command of etcdha member.
type Change struct {
	Verb     string   // such as add, remove or replace
	Names    []string // its arguments
	PeerURLs []string // of a new member that is given by its name, not by its host
	Gone     []string // hosts that are lost for good
}

// Line returns the command line for a change.
func (l Layout) Line(c Change) string {
	words := []string{"etcdha member", c.Verb}
	for _, name := range c.Names {
		if name == NewHost && l == ByHand {
			name, c.PeerURLs = "NEW", []string{AnyURL}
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
	return strings.Join(words, " ")
}

// Add returns the line that adds a member on a host, such as [NewHost].
func (l Layout) Add(host string) string { return l.Line(Change{Verb: "add", Names: []string{host}}) }

// Remove returns the line that removes a member whose host may be up.
func (l Layout) Remove(name string) string {
	return l.Line(Change{Verb: "remove", Names: []string{name}})
}

// Replace returns the line that moves a member to a new host.
func (l Layout) Replace(name string) string {
	return l.Line(Change{Verb: "replace", Names: []string{name, NewHost}})
}

// RemoveLost returns the line that removes a member whose host is lost.
func (l Layout) RemoveLost(name string) string {
	return l.Line(Change{Verb: "remove", Names: []string{name}, Gone: []string{name}})
}

// ReplaceLost returns the line that replaces a member whose host is lost.
func (l Layout) ReplaceLost(name string) string {
	return l.Line(Change{Verb: "replace", Names: []string{name, NewHost}, Gone: []string{name}})
}

// Rebuild returns the line that gives a member new data on its host. A node keeps everything but its etcd.
func (l Layout) Rebuild(name string, peerURLs []string) string {
	if l == Nodes {
		l = Hosts
	}
	return l.Line(Change{Verb: "replace", Names: []string{name, name}, PeerURLs: peerURLs})
}

// The next changes need no work on a host, so their lines are the same in every layout.

// Promote returns the line that makes a learner a voter.
func Promote(name string) string { return ByHand.Line(Change{Verb: "promote", Names: []string{name}}) }

// Update returns the line that tells the cluster the new peer URLs of a member, such as [AnyURL].
func Update(name string, peerURLs ...string) string {
	return ByHand.Line(Change{Verb: "update", Names: []string{name}, PeerURLs: peerURLs})
}

// MoveLeader returns the line that makes a member the leader.
func MoveLeader(name string) string {
	return ByHand.Line(Change{Verb: "move-leader", Names: []string{name}})
}
