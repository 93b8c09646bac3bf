//go:build linux

package nodes

import (
	"slices"
	"strings"
	"sync"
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

// A pair is two values of different dimensions.
type pair struct {
	first, second string

	// weight is large if the dimensions have many pairs. These decide how many forms are needed, so they are covered first.
	weight int
}

// pairs returns the pairs of values that a form with this combination tests. Without certificates, the key of the CA has no place.
func (c combination) pairs() (all []pair) {
	for i := range c {
		for j := range i {
			isVoid := c.has("plain") && (i == caKeyPlace || j == caKeyPlace)
			if !isVoid {
				count := len(dimensions[i]) * len(dimensions[j])
				all = append(all, pair{c[j], c[i], count * count})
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

// coveringCombinations returns few combinations in which every pair of values occurs. It repeatedly takes the combination whose
// missing pairs have the greatest weight.
var coveringCombinations = sync.OnceValue(func() (chosen []combination) {
	all := allCombinations()
	covered := make(map[pair]bool)

	for {
		gains := make([]int, len(all))
		for i, c := range all {
			for _, p := range c.pairs() {
				if !covered[p] {
					gains[i] += p.weight
				}
			}
		}

		most := slices.Max(gains)
		if most == 0 {
			return chosen
		}

		best := all[slices.Index(gains, most)]
		chosen = append(chosen, best)
		for _, p := range best.pairs() {
			covered[p] = true
		}
	}
})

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
