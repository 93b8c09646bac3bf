package snapshot

import (
	"fmt"
	"strings"
	"time"
)

// Origin says who wrote a backup, and what that writer knew of the other lineages. docs/store-format.md explains each field.
type Origin struct {
	Host       string              `json:"host,omitempty"`
	ClientURLs map[string][]string `json:"clientURLs,omitempty"` // by the id of the member, in hex
	Marks      []Marks             `json:"marks,omitempty"`

	Since     time.Time            `json:"since"`               // start of the first backup of the lineage
	Previous  time.Time            `json:"previous,omitzero"`   // start of the ordinary backup before this one in the lineage
	Ahead     map[string]time.Time `json:"ahead,omitempty"`     // the later dates that other lineages had by then, from wrong clocks
	Replaces  string               `json:"replaces,omitempty"`  // the lineage that its cluster had left then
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
