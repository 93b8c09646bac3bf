package snapshot

import (
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Origin says who wrote a backup, and what that writer knew of the other lineages. docs/store-format.md explains each field.
type Origin struct {
	Host       string              `json:"host,omitempty"`
	ClientURLs map[string][]string `json:"clientURLs,omitempty"` // by the id of the member, in hex
	Marks      []Marks             `json:"marks,omitempty"`

	Since     time.Time            `json:"since"`               // start of the first backup of the lineage
	Ahead     map[string]time.Time `json:"ahead,omitempty"`     // the later dates that other lineages had by then, from wrong clocks
	Replaces  string               `json:"replaces,omitempty"`  // the lineage that was current at its addresses then
	Unrelated []string             `json:"unrelated,omitempty"` // lineages that were current then, and that it was not restored from
	Rivals    []string             `json:"rivals,omitempty"`    // lineages of other clusters that have run beside it
}

// origin is empty for a backup of an earlier version.
func (m *Manifest) origin() Origin {
	if m.Origin == nil {
		return Origin{}
	}
	return *m.Origin
}

// Writer says for people where a backup comes from.
func (m *Manifest) Writer() string {
	text := "member " + m.Member.Name
	if urls := m.origin().ClientURLs[m.Member.ID]; len(urls) > 0 {
		text += " at " + strings.Join(urls, ",")
	}
	if host := m.origin().Host; host != "" {
		text = fmt.Sprintf("%s, saved on %s", text, host)
	}
	return text
}

// A place is where a cluster runs. Unlike the host of a save, it is the same for all daemons, pods and laptops.
type place struct {
	cluster string // etcd's id, in hex
	members map[string][]string
}

func (m *Manifest) place() place { return place{m.Cluster.ID, m.origin().ClientURLs} }

// urls omits loopback addresses if there are others.
func (p place) urls() []string {
	all := slices.Concat(slices.Collect(maps.Values(p.members))...)
	if routed := slices.DeleteFunc(slices.Clone(all), isLoopback); len(routed) > 0 {
		return routed
	}
	return all
}

func isLoopback(rawURL string) bool {
	u, err := url.Parse(rawURL)
	return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}

// isApart reports whether two clusters share no address. If the addresses are not known, their ids decide.
func (p place) isApart(other place) bool {
	ours, theirs := p.urls(), other.urls()
	if len(ours) == 0 || len(theirs) == 0 {
		return p.cluster != other.cluster
	}
	for _, u := range ours {
		_, address, _ := strings.Cut(u, "://") // TLS can be turned on
		if slices.ContainsFunc(theirs, func(v string) bool { return strings.HasSuffix(v, "://"+address) }) {
			return false
		}
	}
	return true
}

// isCopyOf reports whether the same members run at other addresses. Members that were replaced one by one have new ids.
func (p place) isCopyOf(other place) bool {
	for id := range p.members {
		if _, ok := other.members[id]; ok {
			return p.isApart(other)
		}
	}
	return false
}
