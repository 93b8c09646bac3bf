//go:build linux

package nodes

import (
	"slices"
	"strings"
	"testing"
)

// The dimensions in which setups differ.
const (
	listens = iota
	advertises
	certificateKind
	caKeyPlace
	bootstrap
	settingsPlace
	starter
	programPlace
	account
	storePlace
)

// dimensions has the values of each dimension. No word occurs twice.
var dimensions = [...][]string{
	listens:         {"both", "address", "any"},            // loopback and the host's address; only that address; all addresses
	advertises:      {"ipv4", "ipv6", "name", "nat"},       // in the URLs for peers and clients; a NAT's address is on no interface
	certificateKind: {"plain", "own", "common", "twoCAs"},  // none; only for what is advertised; one for all hosts; a CA for each port
	caKeyPlace:      {"keyHere", "keyAway"},                // on the first member's host; elsewhere
	bootstrap:       {"static", "srv", "grown", "learner"}, // a list; DNS discovery; one member at a time; the same, not promoted
	settingsPlace:   {"flags", "env", "yaml", "container"},
	starter:         {"direct", "wrapper"},  // etcd.service starts etcd; etcd3.service starts a shell
	programPlace:    {"usr", "readOnlyUsr"}, // in /usr/local/bin; in /opt/bin
	account:         {"root", "sudo"},       // or User=etcd, and an operator with sudo
	storePlace:      {"shared", "local"},
}

// A combination has one value of each dimension.
type combination [len(dimensions)]string

func (c combination) String() string { return strings.Join(c[:], "-") }

func (c combination) has(value string) bool { return slices.Contains(c[:], value) }

// pairs returns the pairs of values that a form with this combination tests. Without certificates, the key of the CA has no place.
func (c combination) pairs() (all [][2]string) {
	for i := range c {
		for j := range i {
			isVoid := c.has("plain") && (i == caKeyPlace || j == caKeyPlace)
			if !isVoid {
				all = append(all, [2]string{c[j], c[i]})
			}
		}
	}
	return all
}

func allCombinations() []combination {
	all := []combination{{}}
	for d, values := range dimensions {
		var longer []combination
		for _, c := range all {
			for _, c[d] = range values {
				longer = append(longer, c)
			}
		}
		all = longer
	}
	return all
}

// coveringCombinations returns few combinations in which every pair of values occurs. It repeatedly takes the combination that has
// the most missing pairs.
func coveringCombinations() (chosen []combination) {
	all := allCombinations()
	covered := make(map[[2]string]bool)
	gain := func(c combination) int {
		return len(slices.DeleteFunc(c.pairs(), func(pair [2]string) bool { return covered[pair] }))
	}

	for {
		best := slices.MaxFunc(all, func(a, b combination) int { return gain(a) - gain(b) })
		if gain(best) == 0 {
			return chosen
		}

		chosen = append(chosen, best)
		for _, pair := range best.pairs() {
			covered[pair] = true
		}
	}
}

// The forms are divided among three stories, so that none reaches the time limit of one.

func TestPairsOfForms1(t *testing.T) { playPairs(t, 0) }

func TestPairsOfForms2(t *testing.T) { playPairs(t, 1) }

func TestPairsOfForms3(t *testing.T) { playPairs(t, 2) }

func playPairs(t *testing.T, third int) {
	t.Parallel()
	for i, c := range coveringCombinations() {
		if i%3 == third {
			t.Run(c.String(), func(t *testing.T) {
				t.Parallel()
				generateForm(t, c).live()
			})
		}
	}
}
