package snapshot

import (
	"fmt"
	"strings"
	"time"
)

// Origin says who wrote a backup, and what that writer knew of the other lineages. docs/store-format.md explains each field.
type Origin struct {
	Host       string              `json:"host,omitempty"`
	ClientURLs map[string][]string `json:"clientURLs,omitempty"` // keyed by member id, in hex
	Marks      []Marks             `json:"marks,omitempty"`

	// Since is the start time of the lineage's first backup.
	Since time.Time `json:"since"`

	// Previous is the start time of the previous ordinary backup in the lineage.
	Previous time.Time `json:"previous,omitzero"`

	// Ahead lists the other lineages whose last write was dated in the future when this lineage started. It maps each name to
	// that date. Such a date comes from a wrong clock, so it does not show that the two lineages were in use at the same time.
	Ahead map[string]time.Time `json:"ahead,omitempty"`

	// Replaces is the lineage to which the cluster most likely saved its backups before it started this lineage.
	Replaces string `json:"replaces,omitempty"`

	// Unrelated lists the lineages that were in use when this lineage started, except any that the cluster was restored from.
	Unrelated []string `json:"unrelated,omitempty"`

	// Rivals lists the lineages of other clusters that have run at the same time as this cluster.
	Rivals []string `json:"rivals,omitempty"`
}

// origin returns m.Origin, or the zero value for a backup from an earlier etcdha version.
func (m *Manifest) origin() Origin {
	if m.Origin == nil {
		return Origin{}
	}
	return *m.Origin
}

// Writer describes the member and host that a backup came from, for use in messages.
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
